// SPDX-License-Identifier: Apache-2.0
//
// A sort-merge difference. Outputs are sorted by destination, key, row, kind of entry and content,
// so equal outputs of the two sides meet in one entry.
//
// Each row that shares a sink's path or key is corrected, since the receiver may tell them apart.
// If the job says that it does not, the key has a visible row. That has a second entry, as row 0,
// and is sent after any other correction of its key.
#include "runtime/jobs/deploy/rebuild/output_handover.h"

#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/deploy/shadow_version_outputs.h"
#include "projections/deploy/change_refusal.h"
#include "projections/deploy/current_rows.h"
#include "projections/views/version_sorter.h"
#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/engine/class.h"
#include "runtime/engine/delivery.h"
#include "runtime/engine/deploy/corrections.h"
#include "runtime/engine/deploy/output_listing.h"
#include "runtime/jobs/deploy/rebuild/output_groups.h"
#include "runtime/jobs/deploy/rebuild/correction_gaps.h"
#include "runtime/jobs/deploy/rebuild/stale_outputs.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/backfill_plan.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/schema_lookup_blocking.h"

enum { PREVIEW_OUTPUTS_MAX = 200000, SUMMARY_TEXT_BYTES = 400 };

// What a sort key has after the output's key and row.
enum { SUFFIX_BYTES = 1 + sizeof(((struct listed_output *)0)->content) };

struct differ {
    struct output_handover config;
    const struct jobfile_options *options; // those of a change in place
    struct keyed_change change;
    bool in_place, is_preview, is_done;
    bool only_checks;    // the outputs are computed, and kept only if they can be a risk
    int64_t time;        // the event time of the corrections
    uint64_t occurrence; // tells their deliveries from those of any other change
    struct version_sorter *sorter;
    struct buf key;
    struct buf missing; // as from sink_gaps_explain
    struct buf resumed; // as from resumed_topics_explain
    struct arena arena;

    // While one side is listed.
    struct output_listing *listing;
    bool is_new;
    enum entry entry;
    struct err *err;
    bool had_visible; // whether the old code has a visible row
    int64_t n_listed;
    int64_t new_failures; // how many more rows fail in the new code than in the old one
    struct err failure;
    struct err unlisted; // why the old outputs cannot be listed, or the code 0
    int64_t dropped;     // the number CORRECTIONS_DROPPED

    // While the difference is queued.
    struct corrections_writer writer;
    struct group group;
    struct shared_key shared;
    struct buf passing; // the first sink in which a path passes to a row with another key
    struct buf destination;
    int64_t updated, deleted; // the counts for `destination`
    int64_t replaced;         // those of its keys that this shard has given it before
    bool gains_foreign_key;   // it gets a new key that belongs to another shard
    struct buf discarding;    // the first sink whose receiver may discard corrections
    bool gains_keys;          // it gets a key that this shard has not given it before
    bool loses_foreign_key;   // it loses a key that belongs to another shard
    struct buf racing;        // the first destination whose keys may move to another shard
    int64_t repeated;         // how many of its corrected keys also have a pending change
    struct buf repeating;     // warnings about parked changes, and about such keys
    struct corrections_summary summary;
};

void corrections_summary_deinit(struct corrections_summary *s)
{
    buf_deinit(&s->text);
    buf_deinit(&s->json);
    *s = (struct corrections_summary){0};
}

static void differ_deinit(struct differ *d)
{
    struct buf *all[] = {&d->key,     &d->destination, &d->racing,  &d->discarding,
                         &d->passing, &d->missing,     &d->resumed, &d->repeating};

    group_deinit(&d->group);
    group_deinit(&d->shared.visible);
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        buf_deinit(all[i]);
    if (d->sorter != NULL)
        version_sorter_free(d->sorter);
    arena_deinit(&d->arena);
    keyed_change_deinit(&d->change);
    corrections_summary_deinit(&d->summary);
}

// --- listing ---

static int add_entry(struct differ *d, const struct listed_output *o, uint64_t row,
                     enum entry entry, struct err *e)
{
    buf_clear(&d->key);
    buf_append(&d->key, o->destination, strlen(o->destination) + 1);
    buf_append_be32(&d->key, (uint32_t)o->key.n);
    buf_append_bytes(&d->key, o->key);
    buf_append_be64(&d->key, row);
    buf_append_byte(&d->key, (uint8_t)entry);
    buf_append(&d->key, o->content, sizeof o->content);
    return version_sorter_add(
        d->sorter, &(struct row_version){0, d->is_new, buf_bytes(&d->key), o->correction}, e);
}

static int add_output(void *arg, const struct listed_output *o, struct err *e)
{
    struct differ *d = arg;
    bool is_sink = bytes_starts(bytes_str(o->destination), BYTES_LIT(SINK_PREFIX));
    const char *name = o->destination + (is_sink ? strlen(SINK_PREFIX) : 0);

    if (d->only_checks && !plan_is_sharded(d->config.plan) &&
        !(is_sink && (plan_sink_has_business_ids(d->config.plan, name) ||
                      plan_sink_has_path_parameters(d->config.plan, name))))
        return 0;
    if (d->is_preview && !d->only_checks && d->entry != ENTRY_REPLACED &&
        ++d->n_listed > PREVIEW_OUTPUTS_MAX)
        return err_set(e, LEAT_ECANCELED, "there are too many outputs");
    if (!keyed_change_covers(&d->change, d->config.plan, !is_sink, name))
        return 0;

    int rc = add_entry(d, o, d->entry == ENTRY_REPLACED ? 0 : hash_row(o->row), d->entry, e);
    if (rc != 0 || d->entry != ENTRY_CURRENT || !is_sink)
        return rc;
    d->had_visible = d->had_visible || (o->is_visible && !d->is_new);
    if (o->is_visible)
        return add_entry(d, o, 0, ENTRY_CURRENT, e);
    return d->is_new && d->had_visible ? add_entry(d, o, 0, ENTRY_IN_USE, e) : 0;
}

static int add_change(void *arg, const struct table_change *c, struct err *e)
{
    struct differ *d = arg;
    struct table_change old = {.table = c->table, .key = c->key, .row = c->old};

    if (d->entry == ENTRY_CURRENT || value_is_nil(&c->old))
        return output_listing_add_change(d->listing, c, e);
    if (d->entry == ENTRY_UNSENT)
        return output_listing_add_change(d->listing, &old, e);
    d->entry = ENTRY_REPLACED;
    int rc = output_listing_add_change(d->listing, &old, e);
    d->entry = ENTRY_COMING;
    return rc == 0 ? output_listing_add_change(d->listing, c, e) : rc;
}

static int add_stored(void *arg, const struct outbox_row *r)
{
    struct differ *d = arg;

    return output_listing_add_stored(d->listing, r, d->err);
}

// Adds the keys whose changes are stored and not yet published.
static int add_waiting(struct differ *d, const struct plan *p, struct store *s, struct err *e)
{
    int rc = 0;

    d->entry = d->is_new ? ENTRY_COMING : ENTRY_UNSENT;
    if (d->is_new)
        output_listing_lift_topic_limit(d->listing);
    for (int i = 0; i < p->n_tables && rc == 0; i++)
        if (output_listing_reads(d->listing, i))
            rc = current_rows_each_waiting(s, i, add_change, d, e);
    if (rc != 0 || d->in_place) // the queue stays, and is published first
        return rc;
    return d->is_new ? shadow_outputs_each_pending(s, add_stored, d, e)
                     : corrections_each(s, add_stored, d, e);
}

static int list_side(struct differ *d, const struct plan *p, struct store *s, struct err *e)
{
    struct catalog_blocking blocking;
    struct output_listing_config c = {.plan = p,
                                      .store = s,
                                      .nodes = d->is_new ? d->change.after : d->change.before,
                                      .catalog =
                                          catalog_blocking_init(&blocking, d->config.catalog),
                                      .deletions = !d->is_new,
                                      .now = d->config.now,
                                      .time = d->time,
                                      .occurrence = d->occurrence,
                                      .each = add_output,
                                      .arg = d};
    const char *first = "";
    int rc = output_listing_open(&d->listing, &c, e);

    d->err = e;
    d->entry = ENTRY_CURRENT;
    for (int i = 0; i < p->n_tables && rc == 0; i++)
        if (output_listing_reads(d->listing, i))
            rc = current_rows_each(s, i, add_change, d, e);
    if (rc == 0)
        rc = output_listing_add_state(d->listing, e);
    d->new_failures += (d->is_new ? 1 : -1) * output_listing_failures(d->listing, &first);
    (void)err_set(&d->failure, LEAT_EINVAL, "%s", first);
    if (rc == 0)
        rc = add_waiting(d, p, s, e);
    if (rc == 0)
        rc = parked_changes_explain(s, p, c.nodes, &d->repeating, e);
    output_listing_close(d->listing);
    d->listing = NULL;
    return rc;
}

static int list_old(struct differ *d, const struct plan *p, struct store *s, struct err *e)
{
    int64_t facts[] = {d->config.now, s->owner_epoch, p->version};

    d->sorter = current_rows_new_sorter(s, &d->arena);
    d->occurrence = bytes_hash(bytes_of(facts, sizeof facts), 0) | 1;
    int rc = output_listing_time(s, d->config.now, &d->time, e);
    if (rc == 0)
        rc = list_side(d, p, s, e);
    if (rc == 0 && !d->only_checks && (rc = failpoint("outputs_listed")) != 0)
        (void)err_set(e, rc, "failpoint outputs_listed");
    return rc;
}

// --- the difference ---

static void end_destination(struct differ *d)
{
    struct buf *text = &d->summary.text, *json = &d->summary.json;
    const char *name = buf_cstr(&d->destination);
    bool is_sink = bytes_starts(bytes_str(name), BYTES_LIT(SINK_PREFIX));

    if (d->updated + d->deleted == 0)
        return;
    name += is_sink ? strlen(SINK_PREFIX) : 0;
    if (plan_is_sharded(d->config.plan) && d->racing.n == 0 &&
        ((d->deleted > 0 && d->gains_keys) || d->loses_foreign_key ||
         (d->deleted > 0 && is_sink && plan_sink_has_paths_of_any_shard(d->config.plan, name)) ||
         (d->gains_foreign_key &&
          keyed_change_continues(&d->change, d->config.plan, !is_sink, name))))
        buf_printf(&d->racing, "%s %s", is_sink ? "sink" : "topic", name);
    if (is_sink && d->replaced > 0 && d->discarding.n == 0 &&
        plan_sink_has_business_ids(d->config.plan, name))
        buf_printf(&d->discarding,
                   "sink %s sets `id`, so its receiver may discard %lld correction%s as already "
                   "seen (to have them applied, change `id` too)",
                   name, COUNTED(d->replaced));
    if (d->repeated > 0 && d->repeating.n < SUMMARY_TEXT_BYTES) {
        buf_printf(&d->repeating,
                   "%s%s %s may get the same update or deletion twice, for %lld key%s with both a "
                   "pending change and a correction (if its reader does not apply them by key or "
                   "path, check it for duplicates)",
                   d->repeating.n > 0 ? "; " : "", is_sink ? "sink" : "topic", name,
                   COUNTED(d->repeated));
        buf_append_str(&d->repeating, d->repeating.n < SUMMARY_TEXT_BYTES ? "" : "; ...");
    }
    if (text->n < SUMMARY_TEXT_BYTES) {
        buf_printf(text, "%s%s %s: %lld key%s to update, %lld to delete", text->n > 0 ? "; " : "",
                   is_sink ? "sink" : "topic", name, COUNTED(d->updated), (long long)d->deleted);
        buf_append_str(text, text->n < SUMMARY_TEXT_BYTES ? "" : "; ...");
    }
    buf_append_str(json, json->n > 0 ? ",{" : "{");
    json_put_text(json, is_sink ? "sink" : "topic", name);
    json_put_int(json, "updated", d->updated);
    json_put_int(json, "deleted", d->deleted);
    buf_append_byte(json, '}');
    d->updated = d->deleted = d->replaced = d->repeated = 0;
    d->gains_keys = d->gains_foreign_key = d->loses_foreign_key = false;
}

static int queue_group(struct differ *d, const struct group *g, struct err *e)
{
    bool deletes = g->added.n == 0 && g->kept.n == 0;

    // The key of a row that fails is not known, so it may be any key that seems to be gone.
    if (g->is_coming || (g->added.n == 0 && g->deletion.n == 0) || (deletes && d->new_failures > 0))
        return 0;
    if (strcmp(buf_cstr(&d->destination), (const char *)g->key.p) != 0) {
        end_destination(d);
        buf_clear(&d->destination);
        buf_append_str(&d->destination, (const char *)g->key.p);
    }
    d->shared.is_corrected = true;
    d->deleted += deletes;
    d->updated += !deletes;
    bool gains = g->deletion.n == 0 && g->kept.n == 0;
    d->replaced += !gains;
    d->gains_keys = d->gains_keys || gains;
    if (gains && is_of_other_shard(d->config.plan, &g->added))
        d->gains_foreign_key = true;
    if (deletes && is_of_other_shard(d->config.plan, &g->deletion))
        d->loses_foreign_key = true;
    if (d->is_preview)
        return 0;
    return corrections_add(&d->writer, buf_bytes(deletes ? &g->deletion : value_of_group(g)),
                           deletes, e);
}

static void note_passing(struct differ *d)
{
    if (d->passing.n == 0)
        buf_append_str(&d->passing, (const char *)d->group.key.p + strlen(SINK_PREFIX));
}

static int end_row(struct differ *d, struct err *e)
{
    struct shared_key *s = &d->shared;
    struct group *g = &d->group, *visible = &s->visible;
    uint64_t row = load_be64(g->key.p + g->key.n - sizeof row);
    bool has_visible = value_of_group(visible)->n > 0;
    bool loses_visible = !has_visible && visible->deletion.n > 0 && visible->is_in_use;

    if (row == 0) {
        *visible = *g;
        *g = (struct group){0};
        return 0;
    }
    if (g->added.n > 0 && g->deletion.n > 0 && order_of(&g->added) != order_of(&g->deletion))
        note_passing(d); // a request that is still queued could follow the correction
    if (loses_visible)
        send_again(g);
    if (g->added.n > 0 || g->deletion.n > 0)
        send_again(visible);
    if (has_visible && row == hash_row(decoded(value_of_group(visible)).cause)) {
        if (visible->deletion.n == 0) // the receiver does not gain the key
            set_bytes(&visible->deletion, buf_bytes(&g->deletion));
        return 0;
    }
    if (value_of_group(g)->n > 0) {
        s->remaining++;
        s->remaining_order = order_of(value_of_group(g));
    } else if (!g->is_coming) {
        s->deleted++;
        s->deleted_order = order_of(&g->deletion);
        // The deletion could overtake the row that replaces it.
        if (has_visible ? s->deleted_order != order_of(value_of_group(visible)) : loses_visible) {
            note_passing(d);
            return 0;
        }
    }
    return queue_group(d, g, e);
}

// Queues the current group. `next` is the key of the next one, or empty.
static int end_group(struct differ *d, struct bytes next, struct err *e)
{
    struct shared_key *s = &d->shared;
    struct bytes key = buf_bytes(&d->group.key);
    int rc = key.n > 0 ? end_row(d, e) : 0;

    if (rc != 0 || key.n == 0 || bytes_starts(next, bytes_of(key.p, key.n - sizeof(uint64_t))))
        return rc;
    if (value_of_group(&s->visible)->n > 0)
        rc = queue_group(d, &s->visible, e);
    else if (s->remaining == 1 && s->deleted == 1 && s->remaining_order != s->deleted_order)
        note_passing(d);
    d->repeated += s->is_pending && s->is_corrected;
    group_deinit(&s->visible);
    *s = (struct shared_key){0};
    return rc;
}

static int merge_entry(struct differ *d, const struct row_version *first,
                       const struct row_version *last, struct err *e)
{
    struct group *g = &d->group;
    struct bytes key = bytes_of(first->key.p, first->key.n - SUFFIX_BYTES);
    int rc = 0;

    if (!bytes_eq(key, buf_bytes(&g->key))) {
        rc = end_group(d, key, e);
        set_bytes(&g->key, key);
        g->added.n = g->kept.n = g->deletion.n = 0;
        g->is_coming = g->is_in_use = false;
    }
    if (first->key.p[key.n] == ENTRY_COMING)
        g->is_coming = d->shared.is_pending = true;
    else if (first->key.p[key.n] == ENTRY_REPLACED)
        d->shared.is_pending = true;
    else if (first->key.p[key.n] == ENTRY_IN_USE)
        g->is_in_use = true;
    else if (!last->is_new)
        set_bytes(&g->deletion, last->row);
    else
        set_bytes(first->is_new ? &g->added : &g->kept, last->row);
    return rc;
}

// Lists the new side, and queues the difference in the open step of its store.
static int queue_difference(struct differ *d, const struct plan *p, struct store *s, struct err *e)
{
    struct row_version first, last;

    d->is_new = true;
    d->writer = (struct corrections_writer){.store = s};
    int rc = current_rows_last_commit(s, &d->writer.last_commit, e);
    if (rc == 0)
        rc = list_side(d, p, s, e);
    if (rc == 0)
        (void)version_sorter_take(d->sorter, 0);
    while (rc == 0 && (rc = version_sorter_next(d->sorter, &first, &last, e)) == 1)
        rc = merge_entry(d, &first, &last, e);
    if (rc == 0)
        rc = end_group(d, BYTES_LIT(""), e);
    end_destination(d);
    if (rc == 0 && !d->is_preview && (rc = failpoint("corrections_queued")) != 0)
        (void)err_set(e, rc, "failpoint corrections_queued");
    return rc;
}

static void add_sentence(struct buf *out, const struct buf *sentence)
{
    if (sentence->n > 0)
        buf_printf(out, "%s%.*s", out->n > 0 ? "; " : "", BYTES_FMT(buf_bytes(sentence)));
}

// Appends a sentence about what the listings have failed to do, if anything.
static void add_failures(const struct differ *d, struct buf *out)
{
    const char *separator = out->n > 0 ? "; " : "";

    if (d->unlisted.code != 0)
        buf_printf(out,
                   "%soutputs may keep old keys and values, because those cannot be listed: %s",
                   separator, d->unlisted.text);
    else if (d->new_failures > 0)
        buf_printf(
            out,
            "%soutputs keep their old keys, because the new code fails on %lld stored row%s: %s",
            separator, COUNTED(d->new_failures), d->failure.text);
}

// In place these are only warnings, since a shard must not refuse what the others have applied.
static void add_risks(const struct differ *d, struct buf *out)
{
    add_sentence(out, &d->discarding);
    if (d->passing.n > 0)
        buf_printf(
            out,
            "%ssink %.*s may lose a row or keep an old one, because a path passes "
            "to another row or key, and their requests have no order (use new paths, or check the "
            "receiver afterwards)",
            out->n > 0 ? "; " : "", BYTES_FMT(buf_bytes(&d->passing)));
    if (d->racing.n > 0) // shards correct their keys independently
        buf_printf(out,
                   "%s%.*s may lose a key that moves to another shard, if one shard deletes it "
                   "after the other has written it (use a new destination)",
                   out->n > 0 ? "; " : "", BYTES_FMT(buf_bytes(&d->racing)));
}

static void report(struct differ *d)
{
    const char *job = plan_instance(d->config.plan);

    if (d->summary.text.n > 0)
        trace_job(TRACE_INFO, job, "outputs are corrected (%s)", buf_cstr(&d->summary.text));
    add_failures(d, &d->change.stale);
    add_risks(d, &d->change.stale);
    if (d->change.stale.n > 0)
        warn_job(CODE("outputs-stale"), job, "%s", buf_cstr(&d->change.stale));
    if (d->resumed.n > 0)
        warn_job(CODE("outputs-stale"), job, "%s", buf_cstr(&d->resumed));
    if (d->repeating.n > 0)
        warn_job(CODE("outputs-may-repeat"), job, "%s", buf_cstr(&d->repeating));
    if (d->missing.n > 0)
        warn_job(CODE("outputs-missing"), job, "%s", buf_cstr(&d->missing));
    if (d->dropped > 0)
        warn_job(CODE("outputs-stale"), job,
                 "outputs may keep old keys and values, because an older release has run the job "
                 "before %lld correction%s could be published: to send all rows again, deploy a "
                 "version with rebuild = { outputs = \"publish\" }",
                 COUNTED(d->dropped));
}

// --- the old code ---

// Returns the old plan, or NULL. The caller frees *loaded.
static const struct plan *old_plan_of(const struct output_handover *h, bool skips_same,
                                      struct plan **loaded, struct err *why)
{
    *loaded = NULL;
    if (h->old_plan != NULL)
        return h->old_plan;
    why->code = stored_plan_load_like(loaded, h->plan, h->old_path, skips_same, why);
    return *loaded;
}

// Compares the plans, and lists the outputs of the code and the database at `old_path`.
static int list_stored(struct differ *d, struct err *e)
{
    struct store *snapshot = NULL;
    const struct output_handover *h = &d->config;
    struct plan *loaded;
    struct err why = {0};
    const struct plan *old = old_plan_of(h, d->in_place, &loaded, &why);
    int rc = why.code;

    if (old != NULL)
        keyed_change_find(&d->change, old, h->plan, d->in_place);
    if (old != NULL && !d->is_preview)
        resumed_topics_explain(old, h->plan, h->old_path, &d->resumed);
    if (d->change.any && (rc = jobfile_open_snapshot(&snapshot, old, h->old_path, &why)) == 0)
        rc = d->in_place ? 0
                         : sink_gaps_explain(snapshot, old, h->plan, &d->change, &d->missing, &why);
    if (d->change.any && rc == 0)
        rc = list_old(d, old, snapshot, &why);
    jobfile_close(snapshot);
    plan_free(loaded);
    if (rc == 0 || (rc == LEAT_ENOTFOUND && old == NULL && (d->in_place || d->only_checks)))
        return 0;
    if (rc == LEAT_EIO || class_is_passing(rc))
        return err_forward(e, rc, &why);
    // A change must remain possible, since it may be the remedy for what has failed.
    (void)err_set(&d->unlisted, rc, "%s", why.text);
    d->change.any = false;
    return 0;
}

void output_handover_advise(const struct output_handover *h, bool in_place, struct buf *out)
{
    struct plan *loaded = NULL;
    const struct plan *old = plan_has_sinks(h->plan) || outputs_are_corrected(h->plan)
                                 ? old_plan_of(h, true, &loaded, &(struct err){0})
                                 : NULL;

    if (old != NULL && plan_has_sinks(h->plan))
        backfill_plan_advise(old, h->plan, in_place, out);
    if (old != NULL)
        resumed_topics_explain(old, h->plan, h->old_path, out);
    plan_free(loaded);
}

// --- from one version to another ---

// Lists both sides without changing anything.
static int rehearse(struct differ *d, const char *new_path)
{
    const struct output_handover *h = &d->config;
    struct store *snapshot = NULL;
    struct plan *copy = NULL;
    struct err e = {0};
    int rc = outputs_are_corrected(h->plan) ? list_stored(d, &e) : 0;

    if (rc == 0 && d->change.any) { // the functions of h->plan belong to the job's thread
        rc = stored_plan_load_like(&copy, h->plan, new_path, false, &e);
        if (rc == 0)
            rc = jobfile_open_snapshot(&snapshot, copy, new_path, &e);
        if (rc == 0 && copy->n_nodes == h->plan->n_nodes)
            rc = queue_difference(d, copy, snapshot, &e);
    }
    jobfile_close(snapshot);
    plan_free(copy);
    return rc;
}

void output_handover_find_stale(const struct output_handover *h, const char *new_path,
                                struct buf *out, struct buf *names)
{
    struct differ d = {.config = *h, .is_preview = true, .only_checks = true};

    if (rehearse(&d, new_path) == 0) // any other error fails output_handover_queue too
        add_failures(&d, &d.change.stale);
    add_risks(&d, &d.change.stale);
    buf_append_bytes(out, buf_bytes(&d.change.stale));
    if (names != NULL)
        buf_append_bytes(names, buf_bytes(&d.change.stale_names));
    differ_deinit(&d);
}

static int replace_queue(struct differ *d, struct store *s, struct err *e)
{
    int64_t queued = 0;
    int rc = s->ops->number_get(s, NUMBER(CORRECTIONS), &queued, e);

    if (rc < 0 || (rc == 0 && !d->change.any))
        return rc;
    rc = s->ops->begin(s, d->config.now, e);
    if (rc != 0)
        return rc;
    rc = corrections_clear(s, e);
    if (rc == 0 && d->change.any)
        rc = queue_difference(d, d->config.plan, s, e);
    if (rc == 0)
        rc = s->ops->commit(s, &(struct store_commit){.now = d->config.now}, NULL, e);
    if (rc != 0)
        s->ops->abort(s);
    return rc;
}

static void give_summary(struct differ *d, bool is_valid)
{
    if (d->config.summary == NULL)
        return;
    corrections_summary_deinit(d->config.summary);
    if (!is_valid)
        return;
    add_sentence(&d->summary.text, &d->repeating);
    output_handover_advise(&d->config, false, &d->summary.text);
    add_sentence(&d->summary.text, &d->missing);
    *d->config.summary = d->summary;
    d->summary = (struct corrections_summary){0};
}

int output_handover_queue(const struct output_handover *h, struct store *s, struct err *e)
{
    struct differ d = {.config = *h};
    int rc = outputs_are_corrected(h->plan) ? list_stored(&d, e) : 0;

    if (rc == 0)
        rc = replace_queue(&d, s, e);
    if (rc == 0)
        report(&d);
    give_summary(&d, rc == 0);
    differ_deinit(&d);
    return err_wrap(e, rc, "the outputs of the two versions cannot be compared");
}

void output_handover_preview(const struct output_handover *h, const char *new_path)
{
    struct differ d = {.config = *h, .is_preview = true};

    give_summary(&d, rehearse(&d, new_path) == 0);
    differ_deinit(&d);
}

// --- in place ---

static int refuse_failures(const struct differ *d, struct err *e)
{
    struct buf why = BUF_EMPTY;
    int rc = 0;

    add_failures(d, &why);
    if (!d->options->from_now && why.n > 0 && plan_follows(d->config.plan, RULE_CHANGE_CHECKS))
        rc = change_refuse_output(d->config.plan, d->options, 0, buf_bytes(&why), "Fix that error",
                                  e);
    buf_deinit(&why);
    return rc;
}

static int drop_stale_queue(struct differ *d, struct store *s, struct err *e)
{
    int64_t last_commit = 0;
    int rc = current_rows_last_commit(s, &last_commit, e);

    if (rc == 0)
        rc = corrections_drop_if_stale(s, last_commit, e);
    if (rc == 0)
        rc = s->ops->number_get(s, NUMBER(CORRECTIONS_DROPPED), &d->dropped, e);
    return rc < 0 ? rc : 0;
}

static int on_upgraded(void *arg, struct store *s, struct err *e)
{
    struct differ *d = arg;
    int rc =
        d->options->from_now ? 0 : stale_outputs_refuse(d->config.plan, d->options, &d->change, e);

    if (rc != 0 || d->is_done) // a repair opens the file several times
        return rc;
    d->is_done = true;
    rc = drop_stale_queue(d, s, e);
    if (rc == 0 && d->change.any)
        rc = queue_difference(d, d->config.plan, s, e);
    if (rc == 0)
        rc = sink_gaps_store(s, d->config.plan, &d->change,
                             d->unlisted.code != 0 || d->new_failures > 0, e);
    return rc == 0 ? refuse_failures(d, e) : rc;
}

static struct jobfile_options with_hook(const struct jobfile_options *o, struct differ *d)
{
    struct jobfile_options options = *o;

    d->options = o;
    options.upgraded = on_upgraded;
    options.upgraded_arg = d;
    return options;
}

int output_handover_open(struct store **out, const struct plan *p, const struct jobfile_options *o,
                         struct catalog *catalog, struct err *e)
{
    struct differ d = {.config = {p, o->path, catalog, clock_wall_ms(clock_system()), NULL, NULL},
                       .in_place = true};
    struct jobfile_options options = with_hook(o, &d);
    int rc = stale_outputs_can_occur(p, o->path) ? list_stored(&d, e) : 0;

    if (rc == 0)
        rc = jobfile_open(out, p, &options, e);
    if (rc == 0)
        report(&d);
    differ_deinit(&d);
    return rc;
}

int output_handover_reopen(struct store **s, const struct plan *p, const struct jobfile_options *o,
                           struct err *e)
{
    struct jobfile *was = jobfile_of(*s);
    struct differ d = {.config = {.plan = p, .now = was->now}, .in_place = true};
    struct jobfile_options options = with_hook(o, &d);
    bool unused = true;
    int rc = 0;

    if (was->plan != p && outputs_are_corrected(p)) {
        (*s)->ops->abort(*s);
        rc = file_is_unused(was->db, &unused, e);
    }
    if (rc == 0 && !unused)
        keyed_change_find(&d.change, was->plan, p, true);
    if (rc == 0 && d.change.any && (rc = (*s)->ops->begin(*s, was->now, e)) == 0) {
        rc = list_old(&d, was->plan, *s, e);
        (*s)->ops->abort(*s);
    }
    if (rc == 0)
        rc = jobfile_reopen(s, p, &options, e);
    differ_deinit(&d);
    return rc;
}
