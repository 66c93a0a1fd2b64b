// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/preview_text.h"

#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/plan/editions/edition_notes.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/plan/changelogs/keyed_outputs.h"

enum { TEXT_COLUMNS_MAX = 72 };

static size_t columns_of(const char *s)
{
    size_t n = 0;

    for (; *s; s++)
        n += ((uint8_t)*s & 0xc0) != 0x80;
    return n;
}

static void pad(struct buf *out, size_t have, size_t want)
{
    buf_printf(out, "%*s", have < want ? (int)(want - have) : 0, "");
}

static void put_difference(struct buf *out, const struct difference *d, size_t name_columns,
                           size_t text_columns)
{
    buf_printf(out, "   %s %s", d->what, d->name);
    pad(out, strlen(d->what) + 1 + columns_of(d->name), name_columns);
    buf_printf(out, "   %c %s", d->sign, d->text);
    pad(out, columns_of(d->text), text_columns);
    buf_printf(out, "   %s",
               d->class == UPGRADE_REBUILD ? "REBUILD" : upgrade_class_name(d->class));
    if (d->why[0])
        buf_printf(out, " (%s)", d->why);
    buf_printf(out, "\n");
}

static void put_differences(struct buf *out, const struct differences *d)
{
    size_t names = 0, texts = 0;

    for (int i = 0; i < d->n; i++) {
        size_t name = strlen(d->items[i].what) + 1 + columns_of(d->items[i].name),
               text = columns_of(d->items[i].text);
        names = name > names ? name : names;
        if (text > texts)
            texts = text < TEXT_COLUMNS_MAX ? text : TEXT_COLUMNS_MAX;
    }
    for (int i = 0; i < d->n; i++)
        put_difference(out, &d->items[i], names, texts);
}

static void put_count(struct buf *out, int64_t n)
{
    char digits[24];
    int len = snprintf(digits, sizeof digits, "%lld", (long long)n);

    for (int i = 0; i < len; i++)
        buf_printf(out, "%s%c", i > 0 && (len - i) % 3 == 0 ? "," : "", digits[i]);
}

static bool is_read_again(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && !plan_is_command_source(n) && !n->source.from_latest;
}

// Returns whether some sources have from = "latest", and no source is read from the start.
static bool starts_at_end(const struct plan *p)
{
    bool has_latest = false;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (is_read_again(n))
            return false;
        has_latest = has_latest || (n->kind == NODE_SOURCE && n->source.from_latest);
    }
    return has_latest;
}

static void put_sources(struct buf *out, const struct plan *p)
{
    const char *before = "";

    for (int i = 0; i < p->n_nodes; i++) {
        if (!is_read_again(&p->nodes[i]))
            continue;
        buf_printf(out, "%s%s", before, p->nodes[i].source.topic);
        before = ", ";
    }
}

static void put_cost(struct buf *out, const struct preview *o)
{
    char text[32];
    int64_t ms = preview_rebuild_ms(o);

    if (o->c.records < 0 || starts_at_end(o->plan))
        return;
    buf_printf(out, " A rebuild reads ");
    put_sources(out, o->plan);
    buf_printf(out, " from the start: up to ");
    put_count(out, o->left.there);
    buf_printf(out, " records");
    if (ms >= 1000) {
        duration_format(ms / 1000 * 1000, text);
        buf_printf(out, ", ~%s at the last measured rate", text);
    }
    buf_printf(out, ".\n");
}

static void put_gone(struct buf *out, const struct preview *o)
{
    if (o->left.gone > 0)
        buf_printf(out, " Missing from its inputs: %.*s, deleted since they were read.\n",
                   BYTES_FMT(buf_bytes(&o->left.where)));
    buf_append_bytes(out, buf_bytes(&o->left.notes));
    input_gaps_text(&o->gaps, out);
}

static void put_what_to_do(struct buf *out, const struct preview *o)
{
    int version = o->plan->version;

    if (o->start == VERSION_REFUSED) {
        buf_printf(out, " Refused: %s.\n", o->refused.text);
    } else if (o->start == VERSION_BESIDE) {
        buf_printf(
            out,
            " Version %d is built alongside version %d%s, then takes over: `leat switch %s`.\n",
            version, o->versions.runs,
            plan_has_outputs(o->plan) || plan_has_sinks(o->plan) ? " in shadow mode" : "",
            o->plan->job);
        if (o->pause.is_needed)
            buf_printf(out, " %s.\n", o->pause.sentence);
    } else if (o->start == VERSION_ANEW) {
        buf_printf(
            out, " Version %d reads its inputs from the %s; the database of version %d is kept.\n",
            version, starts_at_end(o->plan) ? "end" : "start", o->versions.other);
    } else if (preview_is_rebuild(o)) {
        buf_printf(out, " Set version = %d to rebuild it alongside version %d", o->versions.next,
                   version);
        buf_append_str(
            out, o->c.differences.from_now
                     ? ", or start or reload it with --from-now: existing data is not recomputed.\n"
                     : ".\n");
    }
    if (preview_same_version(o) && preview_has_class(o, UPGRADE_REMOVED))
        buf_printf(out, " Start it with --drop-removed to delete the data of what was removed.\n");
}

static void put_text(struct buf *out, const struct preview *o)
{
    const struct plan *p = o->plan;
    const char *name = plan_instance(p);

    if (o->against == 0) {
        buf_printf(out, " %s %d: new; it reads ", name, p->version);
        put_sources(out, p);
        buf_printf(out, "\n");
        return;
    }
    if (p->is_automatic) {
        deployment_text(&o->deployment, name, out);
        if (method_builds(o->deployment.verdict.method))
            put_cost(out, o);
        return;
    }
    if (preview_same_version(o) && o->c.differences.n == 0 && !preview_is_rebuild(o)) {
        buf_printf(out, " %s %d: %s\n", name, p->version,
                   o->upgrade.n > 0 ? "the job file is the same" : "nothing has changed");
        return;
    }
    if (preview_same_version(o))
        buf_printf(out, " %s %d\n", name, p->version);
    else
        buf_printf(out, " %s %d → %d\n", name, o->against, p->version);
    put_differences(out, &o->c.differences);
    if (preview_is_rebuild(o)) {
        put_cost(out, o);
        put_gone(out, o);
    }
    put_what_to_do(out, o);
}

static void put_sinks(struct buf *out, const struct preview *o)
{
    const char *before = " It delivers the whole history of its inputs to sink ";

    if (o->sink_removed.code != 0)
        buf_printf(out, " Refused for now: %s.\n", o->sink_removed.text);
    bool takes_over = o->start == VERSION_BESIDE && !o->plan->is_automatic;
    if (takes_over && plan_has_sinks(o->plan))
        buf_printf(out, " Its sinks take over the queues, and get no history.\n");
    for (const struct plan_node *n = NULL; (n = plan_next_sink(o->plan, n)) != NULL;)
        if (takes_over && plan_corrects_outputs(o->plan, o->plan->edition) &&
            plan_keys_destination(o->plan, false, plan_node_sink(n)->name))
            buf_printf(out,
                       " The switch sends sink %s the stored rows that differ, or all of them if "
                       "its output is new.\n",
                       plan_node_sink(n)->name);
    if (o->backfill != NULL)
        buf_printf(out, " Note that %s.\n", o->backfill);
    if (!preview_delivers_history(o))
        return;
    for (const struct plan_node *n = NULL; (n = plan_next_sink(o->plan, n)) != NULL; before = ", ")
        buf_printf(out, "%s%s", before, plan_node_sink(n)->name);
    buf_printf(out, ".\n");
}

static void put_upgrade(struct buf *out, const struct preview *o)
{
    if (o->upgrade.n > 0)
        buf_printf(out, " At its first start with this leat (`leat docs upgrading`):\n");
    for (int i = 0; i < o->upgrade.n; i++)
        buf_printf(out, "   %-7s   %s\n", o->upgrade.notes[i].kind, o->upgrade.notes[i].text);
}

void preview_text(const struct preview *o, struct buf *out)
{
    put_text(out, o);
    if (o->partial.why != NULL)
        buf_printf(out, " Incomplete input: %s.\n", o->partial.why);
    put_sinks(out, o);
    put_upgrade(out, o);
}

void preview_notes(const struct preview *o, struct buf *out)
{
    struct arena a = {0};

    if (o->plan->shard.index > 0)
        return;
    if (o->upgrade.n == 0 && o->plan->edition_origin == EDITION_STORED)
        buf_printf(out, "job %s keeps edition %d\n", o->plan->job, o->plan->edition);
    for (int i = 0; i < o->c.differences.n; i++)
        if (o->c.differences.items[i].is_warning) {
            struct buf text = BUF_EMPTY;

            difference_print(&o->c.differences.items[i], &text);
            warning_append(out, CODE("change-not-held"), "%s", buf_cstr(&text));
            buf_deinit(&text);
        }
    for (const struct edition_note *n = edition_notes(o->plan, &a); n != NULL; n = n->next)
        if (n->is_warning)
            warning_append(out, CODE("edition-harmful"), "%s", n->text);
        else
            buf_printf(out, "%s\n", n->text);
    arena_deinit(&a);
}
