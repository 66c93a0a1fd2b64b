// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/shadow_host.h"

#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "projections/command_results.h"
#include "projections/dlq/inherited_actions.h"
#include "projections/jobfile.h"
#include "projections/deploy/primary_version_reader.h"
#include "projections/routed_topic_names.h"
#include "projections/deploy/shadow_version_outputs.h"
#include "projections/state/stored_state_reader.h"
#include "projections/tables/deferred_indexes.h"
#include "projections/deploy/missing_state.h"
#include "runtime/jobs/deploy/rebuild/parked_match.h"
#include "runtime/jobs/deploy/rebuild_pause.h"
#include "runtime/jobs/deploy/rebuild/version_checks.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/engine/deploy/shadow_job_version.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum { COPY_RESULTS_MS = 1000 }; // the interval at which the results of commands are copied
enum { NICENESS = 5 };           // lowers the rebuild's priority below the server's other threads
enum { FROM_START = 1, FROM_THE_MIDDLE }; // where in the inputs the new version started

struct shadow_host {
    struct shadow_hooks shadow;
    char *primary_path;
    bool own_inputs; // also compare output topics that the job itself reads
    struct primary_file *file;
    struct store *store;
    struct clock *clock;
    struct catalog *catalog;
    const struct plan *plan;
    struct outputs outputs; // used only to look up the job's output topics
    struct comparison *comparison;
    struct version_changes changes; // in `arena`
    struct arena arena;
    bool is_from_start;   // the version is neither migrated nor rolled back to
    bool corrects;        // as from plan_corrects_outputs
    bool is_unchanged;    // no operator has been edited, added or removed
    bool is_incomparable; // the code is unchanged, but other code has written some outputs
    struct pending_handover *pending;
    struct overtaken *overtaken;
    struct parked_match parked;
    int64_t last_action; // that of the old version when its actions were last copied
    enum { MATCH_NONE, MATCH_RUNNING, MATCH_HALTED } match; // the open match of pending items
    size_t n_deliveries;             // how many deliveries of the step have been taken
    struct hashmap unpublished_rows; // topic and key of row changes to publish at the switchover
    bool knows_unpublished; // `unpublished_rows` is loaded; an aborted transaction resets this
    bool niced;
    int64_t copied_commit, copied_ms; // the old version's commit and the time at the last copy
    bool lacks_indexes;               // indexes are deferred until the new version first catches up
    bool depends_on_parked; // some unpublished outputs depend on the old version's parked records
    int64_t scanned_commit; // the old version's commit at the last scan of pending outputs
    int64_t halt_seen;      // the value of `halt` before the old offsets were last read
    struct buf name;
    struct switch_report draft; // the next `report`, while it is being computed
    struct err *err;            // where callbacks without an err parameter report errors

    pthread_mutex_t lock; // guards the fields below
    int64_t halt;         // when the job was asked to halt, in monotonic ns; 0: it was not
    bool reporting, halted, reported;
    struct switch_report report;
    int64_t catch_ups;
};

static struct shadow_host *of(struct shadow_hooks *f)
{
    return container_of(f, struct shadow_host, shadow);
}

// --- outputs that the primary has not published, and that the switchover publishes ---

int shadow_output_kinds(const struct outputs *o, int dest, const struct outbox_row *r)
{
    if (topic_is_sink(r->topic))
        return r->n_headers != 0 ? OUTPUT_ROWS : 0;
    return dest >= 0 ? o->dests[dest].kinds : 0;
}

static int kinds_of(const struct shadow_host *u, int dest, const struct outbox_row *r)
{
    return shadow_output_kinds(&u->outputs, dest, r);
}

static bool is_unprocessed(void *arg, struct bytes position)
{
    return parked_match_is_unprocessed(&((struct shadow_host *)arg)->parked, position);
}

static bool is_unpublished(struct shadow_host *u, int dest, const struct outbox_row *r)
{
    if (topic_is_sink(r->topic) && fail_switch("sink_no_muting")) // negative control
        return true;
    if (kinds_of(u, dest, r) & OUTPUT_LETTERS)
        return parked_match_lacks_letter(&u->parked, r);
    return is_unprocessed(u, r->cause);
}

static struct bytes row_name(struct shadow_host *u, const struct outbox_row *r)
{
    buf_clear(&u->name);
    buf_append_bytes(&u->name, r->topic);
    buf_append_byte(&u->name, 0);
    buf_append_bytes(&u->name, r->key);
    return buf_bytes(&u->name);
}

static bool test_destination(const struct plan *plan, const struct outbox_row *r,
                             bool (*test)(const struct plan *p, bool is_topic, const char *name))
{
    bool is_sink = topic_is_sink(r->topic);
    char *name = heap_printf("%.*s", BYTES_FMT(r->topic));
    bool result = test(plan, !is_sink, name + (is_sink ? strlen(SINK_PREFIX) : 0));

    heap_free(name);
    return result;
}

// A row that an item has changed may change again before the switchover, which corrects it.
// Without corrections, that change is left out, so that it cannot overwrite a later one.
bool shadow_output_waits_for_item(const struct plan *p, bool corrects, const struct outbox_row *r,
                                  int kinds)
{
    return !(kinds & OUTPUT_LETTERS) &&
           !((kinds & OUTPUT_ROWS) &&
             test_destination(p, r, corrects ? plan_corrects_destination : plan_keys_destination));
}

static int note_unpublished(void *arg, const struct outbox_row *r)
{
    struct shadow_host *u = arg;
    int dest = routed_topics_dest(&u->outputs, (const char *)r->topic.p);

    if ((kinds_of(u, dest, r) & OUTPUT_ROWS) && (r->id == 0 || is_unpublished(u, dest, r)) &&
        test_destination(u->plan, r, plan_keys_destination))
        (void)hashmap_put(&u->unpublished_rows, row_name(u, r), u);
    return 0;
}

static int compare(struct shadow_host *u, int dest, const struct outbox_row *r, size_t i,
                   struct err *e)
{
    if (dest < 0 || (u->outputs.dests[dest].kinds & OUTPUT_LETTERS))
        return 0;
    return comparison_add_output(u->comparison, dest, r, i, e);
}

// Returns 1 if the output of a pending item must be kept, and otherwise 0.
static int is_firing_unpublished(struct shadow_host *u, int dest, const struct outbox_row *r)
{
    if (u->match == MATCH_NONE)
        return 1;
    int rc = u->match == MATCH_HALTED && dest >= 0
                 ? comparison_is_published(u->comparison, dest, r, u->err)
                 : 0;

    return rc < 0 ? rc : pending_handover_is_unpublished(u->pending, r->id, rc == 1, u->err);
}

static int recheck_unpublished(void *arg, const struct outbox_row *r)
{
    struct shadow_host *u = arg;
    int dest = routed_topics_dest(&u->outputs, (const char *)r->topic.p);
    int rc = 0;

    if (dest >= 0 || topic_is_sink(r->topic)) {
        rc = is_unpublished(u, dest, r);
        u->depends_on_parked = u->depends_on_parked || rc == 1;
        if (rc == 0 && r->id != 0 && (rc = is_firing_unpublished(u, dest, r)) == 1)
            u->draft.outdated += u->match == MATCH_HALTED && (kinds_of(u, dest, r) & OUTPUT_ROWS) &&
                                 test_destination(u->plan, r, plan_keys_destination);
    }
    u->draft.n_unpublished += rc == 1;
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = compare(u, dest, r, SIZE_MAX, u->err);
    return rc < 0 ? rc : UNPUBLISHED_DELETE;
}

// Keeps the step's output or delivery with index `i` and returns 1, if it may be unpublished.
static int keep_if_unpublished(struct shadow_host *u, int dest, const struct outbox_row *r,
                               size_t i, struct err *e)
{
    const struct pending_event *owner =
        pending_log_owner(u->shadow.log, topic_is_sink(r->topic), i);
    bool is_of_item = owner != NULL &&
                      shadow_output_waits_for_item(u->plan, u->corrects, r, kinds_of(u, dest, r));

    if (is_unpublished(u, dest, r)) {
        u->depends_on_parked = true;
        (void)note_unpublished(u, r);
    } else if (!is_of_item) {
        return 0;
    }
    int rc = shadow_outputs_defer(u->store, r, is_of_item ? owner->firing : 0, e);
    return rc != 0 ? rc : 1;
}

static int suppress_row(struct shadow_host *u, const struct outputs *o, size_t i, struct err *e)
{
    struct outbox_row r = outputs_row(o, &o->rows[i]);
    int dest = o->rows[i].dest;

    if (dest >= o->n_fixed)
        dest = routed_topics_dest(&u->outputs, o->dests[dest].topic);
    int rc = keep_if_unpublished(u, dest, &r, i, e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    if (u->unpublished_rows.n > 0 && hashmap_remove(&u->unpublished_rows, row_name(u, &r)) != NULL)
        rc = shadow_outputs_supersede(u->store, &r, e);
    return rc != 0 ? rc : compare(u, dest, &r, i, e);
}

static int on_outputs(struct shadow_hooks *f, const struct outputs *o, struct err *e)
{
    struct shadow_host *u = of(f);
    int rc =
        u->knows_unpublished ? 0 : shadow_outputs_each_pending(u->store, note_unpublished, u, e);

    u->knows_unpublished = true;
    u->n_deliveries = 0;
    if (rc == 0)
        rc = pending_handover_take(u->pending, f->log, e);
    if (rc == 0)
        rc = overtaken_store(u->overtaken, e);
    comparison_expect(u->comparison, o);
    for (size_t i = 0; i < o->n && rc == 0; i++)
        rc = suppress_row(u, o, i, e);
    if (rc == 0 && o->n > 0)
        rc = u->store->ops->number_put(u->store, NUMBER(HAS_SUPPRESSED), 1, e);
    if (rc == 0)
        rc = comparison_match(u->comparison, false, e);
    (void)failpoint("rebuild_muted");
    return rc < 0 ? rc : 0;
}

// Keeps an unpublished delivery, and discards any other: what a sink has received cannot be
// compared.
static int on_delivery(struct shadow_hooks *f, const struct outbox_row *r, struct err *e)
{
    struct shadow_host *u = of(f);
    int rc = keep_if_unpublished(u, -1, r, u->n_deliveries++, e);

    if (rc != 0)
        return rc < 0 ? rc : 0;
    if (u->unpublished_rows.n > 0 && hashmap_remove(&u->unpublished_rows, row_name(u, r)) != NULL)
        return shadow_outputs_supersede(u->store, r, e);
    return 0;
}

static void ended(struct shadow_hooks *f, bool committed)
{
    comparison_ended(of(f)->comparison, committed);
    overtaken_end_step(of(f)->overtaken);
    of(f)->knows_unpublished = of(f)->knows_unpublished && committed;
}

// --- transactions between steps ---

static int transact(struct shadow_host *u, int (*work)(struct shadow_host *u, struct err *e),
                    struct err *e)
{
    struct store_commit c = {.now = clock_wall_ms(u->clock)};
    int result = u->store->ops->begin(u->store, c.now, e);

    u->err = e;
    if (u->comparison != NULL)
        comparison_expect(u->comparison, NULL);
    if (result == 0)
        result = work(u, e);
    int rc = result < 0 ? result : u->store->ops->commit(u->store, &c, NULL, e);
    if (rc != 0)
        u->store->ops->abort(u->store);
    if (u->comparison != NULL)
        ended(&u->shadow, rc == 0);
    return rc != 0 ? rc : result;
}

static int read_overdue(struct shadow_host *u, struct err *e)
{
    return comparison_match(u->comparison, false, e);
}

static int recheck_all_unpublished(struct shadow_host *u, struct err *e)
{
    u->draft.n_unpublished = 0;
    u->depends_on_parked = false;
    u->scanned_commit = u->shadow.primary.commit_id;
    return shadow_outputs_each_pending(u->store, recheck_unpublished, u, e);
}

static int read_to_end(struct shadow_host *u, struct err *e)
{
    int rc = u->depends_on_parked ? recheck_all_unpublished(u, e) : 0;

    return rc != 0 ? rc : comparison_match(u->comparison, true, e);
}

// Matches the pending items, and moves outputs that are already published on to the comparison. A
// report can be made only if both versions are halted.
static int match_pending(struct shadow_host *u, struct pending_report *report, struct err *e)
{
    int rc = pending_handover_match(u->pending, report != NULL, e);

    u->match = report != NULL ? MATCH_HALTED : MATCH_RUNNING;
    if (rc == 0)
        rc = recheck_all_unpublished(u, e);
    u->match = MATCH_NONE;
    if (rc == 0)
        rc = pending_handover_end_match(u->pending, report, e);
    return rc != 0 ? rc : comparison_match(u->comparison, report != NULL, e);
}

static int drop_published_firings(struct shadow_host *u, struct err *e)
{
    return match_pending(u, NULL, e);
}

static int note_other_outputs(struct shadow_host *u, struct err *e)
{
    const struct switch_report *r = &u->draft;
    bool has_others = u->is_incomparable || r->compared.differs || r->uncompared_line != 0;

    for (int k = 0; k < PENDING_KINDS; k++)
        has_others = has_others || r->pending.counts[k][FATE_SUPPRESSED] > 0;
    return u->store->ops->number_put(u->store, NUMBER(OTHER_OUTPUTS), has_others, e);
}

static int build_report(struct shadow_host *u, struct err *e)
{
    buf_deinit(&u->draft.compared.examples);
    u->draft = (struct switch_report){.topics_lag = u->shadow.primary.topics_lag};
    int64_t unused;
    int rc = u->store->ops->number_get(u->store, NUMBER(KEEPS_PARKED), &unused, e);

    u->draft.is_outdated = rc == 0 && u->shadow.primary.n_parked > 0;
    if (rc >= 0)
        rc = parked_match_report(&u->parked, u->store, &u->draft, e);
    if (rc >= 0) // this match reads the marks of that one
        rc = match_pending(u, &u->draft.pending, e);
    if (rc >= 0)
        rc = u->store->ops->number_put(u->store, NUMBER(UNPUBLISHED), u->draft.n_unpublished, e);
    if (rc >= 0)
        rc = version_checks_run(&u->changes, u->comparison, primary_file_db(u->file), &u->draft, e);
    if (rc >= 0)
        rc = u->store->ops->number_get(u->store, NUMBER(MISSED_TICKS), &u->draft.missed_ticks_line,
                                       e);
    if (rc >= 0)
        rc = comparison_result(u->comparison, u->catalog, &u->draft.compared, e);
    if (rc >= 0)
        rc =
            overtaken_find(u->overtaken, u->comparison, &u->draft.compared, &u->draft.overtaken, e);
    if (rc >= 0 && u->is_from_start)
        rc = missing_state_inherit(u->plan, u->store, u->primary_path, e);
    return rc < 0 ? rc : note_other_outputs(u, e);
}

static void move_report(struct switch_report *to, struct switch_report *from)
{
    buf_deinit(&to->compared.examples);
    *to = *from;
    from->compared.examples = (struct buf){0};
}

static int copy_results(struct shadow_host *u, struct err *e)
{
    return primary_file_copy_commands(u->file, u->store, false, e);
}

// Copies results while the old version runs, so that few are left for the switchover.
static int follow_results(struct shadow_host *u, struct err *e)
{
    if (plan_commands(u->plan) == NULL || u->copied_commit == u->shadow.primary.commit_id ||
        clock_mono_ms(clock_system()) < u->copied_ms + COPY_RESULTS_MS ||
        fail_switch("switch_without_results"))
        return 0;

    int rc = transact(u, copy_results, e);
    u->copied_commit = u->shadow.primary.commit_id;
    u->copied_ms = clock_mono_ms(clock_system());
    return rc;
}

static int copy_commands(struct shadow_host *u, struct err *e)
{
    return primary_file_copy_commands(u->file, u->store, true, e);
}

int shadow_host_take_commands(struct shadow_host *u, struct job *j, struct err *e)
{
    if (plan_commands(u->plan) == NULL || fail_switch("switch_without_results"))
        return 0;

    int rc = transact(u, copy_commands, e);
    if (rc == 0) // the job goes on if the switchover is given up
        rc = shadow_reload_parked(j, e);
    return err_wrap(e, rc, "the results of commands cannot be copied");
}

static int on_caught_up(struct shadow_hooks *f, struct err *e)
{
    struct shadow_host *u = of(f);
    int rc = 0;

    if (u->lacks_indexes) { // does not count as caught up, since the old version moves on meanwhile
        rc = deferred_indexes_create(u->store, e);
        u->lacks_indexes = rc != 0;
        return rc;
    }
    if (u->halt_seen == 0 && (rc = follow_results(u, e)) != 0)
        return rc;
    if (comparison_has_unread(u->comparison) ||
        (u->depends_on_parked && u->scanned_commit != f->primary.commit_id))
        rc = transact(u, read_to_end, e);
    if (rc >= 0 && comparison_needs_refresh(u->comparison))
        return 0; // no other result leads to the next poll
    if (rc < 0 || comparison_has_unread(u->comparison))
        return rc != 0 ? rc : LEAT_EAGAIN;
    pthread_mutex_lock(&u->lock);
    u->reporting = u->halt != 0 && u->halt == u->halt_seen;
    pthread_mutex_unlock(&u->lock);
    rc = u->halt_seen != 0 ? transact(u, build_report, e) : 0;
    pthread_mutex_lock(&u->lock);
    u->reporting = u->reporting && rc == 0;
    u->catch_ups++;
    if (rc == 0 && u->halt != 0 && u->halt == u->halt_seen) {
        move_report(&u->report, &u->draft);
        u->halted = true;
    }
    pthread_mutex_unlock(&u->lock);
    return rc;
}

static int inherit_actions(struct shadow_host *u, struct err *e)
{
    return inherited_actions_take(u->store, u->primary_path, e);
}

// Copies the old version's skips and edits, if it has new ones.
static int follow_actions(struct shadow_host *u, struct err *e)
{
    int64_t last = u->shadow.primary.last_action;
    int rc = last != u->last_action ? transact(u, inherit_actions, e) : 0;

    u->last_action = rc >= 0 ? last : u->last_action;
    u->shadow.has_new_actions = u->shadow.has_new_actions || rc > 0;
    return rc < 0 ? rc : 0;
}

// Reads the output topics' end offsets, then the old version's offsets, which must be no older.
static int on_refresh(struct shadow_hooks *f, struct err *e)
{
    struct shadow_host *u = of(f);

    if (!u->niced) // on Linux, setpriority affects only the calling thread
        (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
    u->niced = true;
    pthread_mutex_lock(&u->lock);
    bool halted = u->halted;
    u->halt_seen = u->halt;
    pthread_mutex_unlock(&u->lock);
    int rc = halted ? LEAT_EAGAIN : 0;
    if (rc == 0 && u->outputs.routed != NULL)
        rc = routed_topic_names(u->store, u->file, comparison_add_topic, u->comparison, e);
    if (rc == 0)
        rc = comparison_refresh(u->comparison, u->halt_seen / 1000000, e);
    if (rc == 0 && comparison_is_behind(u->comparison))
        rc = transact(u, read_overdue, e);
    if (rc < 0 || comparison_is_behind(u->comparison))
        return rc < 0 ? rc : LEAT_EAGAIN;
    rc = primary_file_read(u->file, e);
    f->keys = overtaken_listener(u->overtaken);
    if (rc == 0 && f->primary.n_parked > 0)
        pending_handover_watch_all(u->pending);
    if (rc == 0)
        rc = follow_actions(u, e);
    if (rc == 0 && pending_handover_wants_match(u->pending))
        rc = transact(u, drop_published_firings, e);
    return rc < 0 ? rc : 0;
}

// --- lifecycle ---

struct shadow_host *shadow_host_new(const char *primary_path, bool own_inputs)
{
    struct shadow_host *u = heap_zalloc(sizeof *u);

    u->shadow = (struct shadow_hooks){.poll = on_refresh,
                                      .take_outputs = on_outputs,
                                      .take_delivery = on_delivery,
                                      .ended = ended,
                                      .caught_up = on_caught_up};
    u->primary_path = heap_strdup(primary_path);
    u->own_inputs = own_inputs;
    u->pending = pending_handover_new();
    u->last_action = -1;
    hashmap_init(&u->unpublished_rows, random_entropy_u64());
    pthread_mutex_init(&u->lock, NULL);
    return u;
}

void shadow_host_free(struct shadow_host *u)
{
    if (u == NULL)
        return;
    comparison_free(u->comparison);
    pending_handover_free(u->pending);
    overtaken_free(u->overtaken);
    parked_match_deinit(&u->parked);
    arena_deinit(&u->arena);
    primary_file_close(u->file);
    outputs_deinit(&u->outputs);
    hashmap_deinit(&u->unpublished_rows);
    buf_deinit(&u->name);
    buf_deinit(&u->draft.compared.examples);
    buf_deinit(&u->report.compared.examples);
    pthread_mutex_destroy(&u->lock);
    heap_free(u->primary_path);
    heap_free(u);
}

// Returns FROM_START or FROM_THE_MIDDLE. The first call stores the answer in the job database.
static int mark_following(struct shadow_host *u, struct err *e)
{
    struct jobfile_origin origin;
    int64_t from = 0;
    int rc = u->store->ops->number_get(u->store, NUMBER(SHADOW), &from, e);

    if (rc == 0)
        rc = jobfile_origin_get(u->store, &origin, e);
    if (rc == 0) // a version that is rolled back to gets the parked commands of the running one
        rc = command_results_copy_parked(u->store, NULL, e);
    if (rc == 0) {
        from = origin.used ? FROM_THE_MIDDLE : FROM_START;
        rc = u->store->ops->number_put(u->store, NUMBER(SHADOW), from, e);
    }
    if (rc == 0)
        rc = u->store->ops->number_put(u->store, NUMBER(KEEPS_PARKED), 1, e);
    return rc < 0 ? rc : (int)from;
}

// Drops the indexes of a version that has read nothing yet.
static int defer_indexes(struct shadow_host *u, struct err *e)
{
    struct jobfile_origin origin;
    int rc = jobfile_origin_get(u->store, &origin, e);

    if (rc == 0 && !origin.used)
        rc = deferred_indexes_drop(u->store, e);
    u->lacks_indexes = rc > 0;
    return rc < 0 ? rc : 0;
}

void shadow_host_read_old_code(struct shadow_host *u, const struct plan *old)
{
    pending_handover_read_old_code(u->pending, old);
}

void shadow_host_measure_lag(struct shadow_host *u, _Atomic int64_t *lag)
{
    u->shadow.primary_lag = lag;
}

static int find_changes(struct shadow_host *u, struct err *e)
{
    const struct version_changes *c = &u->changes;
    struct stored_state_reader old = stored_state_reader_of(primary_file_db(u->file));
    int64_t has_others = 0;
    int rc = table_diff_changes(u->plan, u->primary_path, &u->arena, &u->changes, e);

    if (rc == 0)
        rc = old.state.number_get(&old.state, NUMBER(OTHER_OUTPUTS), &has_others, e);
    if (rc < 0)
        return rc;
    u->corrects = plan_corrects_outputs(u->plan, c->lineage.was.edition);
    u->is_unchanged = c->lineage.was.n_nodes == u->plan->n_nodes;
    for (int i = 0; i < u->plan->n_nodes; i++)
        u->is_unchanged = u->is_unchanged && !c->is_edited[i];
    u->is_incomparable = u->is_unchanged && (has_others != 0 || c->was_upgraded);
    return 0;
}

static int note_missed_ticks(struct shadow_host *u, struct err *e)
{
    return version_checks_note_missed_ticks(&u->changes.lineage, u->store, primary_file_db(u->file),
                                            e);
}

static int open_pending(struct shadow_host *u, struct err *e)
{
    struct pending_handover_config c = {.plan = u->plan,
                                        .changes = &u->changes,
                                        .store = u->store,
                                        .old_db = primary_file_db(u->file),
                                        .old_now = &u->shadow.primary.now,
                                        .is_unprocessed = is_unprocessed,
                                        .arg = u};

    c.is_checked = plan_change_follows(u->plan, u->changes.lineage.was.edition, RULE_CHANGE_CHECKS);
    c.is_migrated = !u->is_from_start && u->plan->version > u->changes.lineage.was.version;
    int rc = pending_handover_open(u->pending, &c, e);

    u->shadow.watched = pending_handover_watched(u->pending);
    return rc;
}

int shadow_host_open(struct shadow_host *u, struct job_config *c, struct source *topics,
                     struct err *e)
{
    u->store = c->store;
    u->plan = c->plan;
    u->clock = c->clock;
    u->catalog = c->catalog;
    u->niced = c->clock != clock_system(); // in a test, the job has no thread of its own
    outputs_init(&u->outputs, c->plan);
    int from = transact(u, mark_following, e);
    if (from < 0)
        return from;
    u->is_from_start = from == FROM_START;
    int rc = defer_indexes(u, e);
    if (rc == 0)
        rc = primary_file_open(&u->file, u->primary_path, &u->shadow.primary, e);
    if (rc == 0)
        rc = find_changes(u, e);
    if (rc == 0 && u->plan->version < u->changes.lineage.was.version)
        rc = transact(u, note_missed_ticks, e);
    if (rc != 0)
        return rc;
    // A partition has the outputs of all shards, so one shard cannot compare its own with it.
    bool compares = u->is_from_start && !u->is_incomparable && !rebuild_consumes_input(c->plan) &&
                    !plan_is_sharded(c->plan);
    parked_match_init(&u->parked, &u->changes.lineage, &u->shadow.primary);
    u->shadow.keeps_at = u->parked.keeps_at;
    parked_match_describe_operators(&u->changes.lineage, &u->shadow);
    u->shadow.may_differ = u->changes.may_differ;
    u->overtaken = overtaken_new(&u->changes.lineage, &u->shadow.primary, c->store);
    u->comparison =
        comparison_new(c->plan, &u->changes.lineage.was, c->store, topics, compares, u->own_inputs);
    if (u->is_unchanged)
        comparison_excuse_others(u->comparison, primary_file_producer_id(u->file));
    u->shadow.primary.is_continued = from == FROM_THE_MIDDLE;
    c->mode = shadow_mode(&u->shadow);
    c->deadline_history = &primary_file_deadlines(u->file)->history;
    return open_pending(u, e);
}

int64_t shadow_host_catch_ups(struct shadow_host *u)
{
    pthread_mutex_lock(&u->lock);
    int64_t catch_ups = u->catch_ups;
    pthread_mutex_unlock(&u->lock);
    return catch_ups;
}

void shadow_host_halt(struct shadow_host *u, bool halts)
{
    pthread_mutex_lock(&u->lock);
    u->halt = halts ? clock_mono_ns(clock_system()) : 0;
    u->reporting = u->halted = u->reported = false;
    pthread_mutex_unlock(&u->lock);
}

bool shadow_host_is_reporting(struct shadow_host *u)
{
    pthread_mutex_lock(&u->lock);
    bool reporting = u->reporting;
    pthread_mutex_unlock(&u->lock);
    return reporting;
}

bool shadow_host_report(struct shadow_host *u, struct switch_report *out)
{
    pthread_mutex_lock(&u->lock);
    bool halted = u->halted;
    if (halted && !u->reported)
        move_report(out, &u->report);
    u->reported = halted;
    pthread_mutex_unlock(&u->lock);
    return halted;
}
