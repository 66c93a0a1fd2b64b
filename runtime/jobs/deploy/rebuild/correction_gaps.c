// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/correction_gaps.h"

#include <string.h>

#include "projections/deploy/current_rows.h"
#include "projections/jobfile.h"
#include "runtime/base/plural.h"
#include "runtime/engine/state.h"
#include "runtime/io/file.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/sinks/backfill_plan.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/keys/key_text.h"
#include "runtime/record/value.h"

// --- sinks ---

int sink_gaps_store(struct store *s, const struct plan *p, const struct keyed_change *c,
                    bool has_failed, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < p->n_nodes && c->gaps != NULL && rc >= 0; i++) {
        const struct plan_sink *sink = plan_node_sink(&p->nodes[i]);
        int64_t gap = has_failed && c->after[i] ? GAP_STALE_ROWS : c->gaps[i], stored = GAP_NONE;

        if (sink == NULL)
            continue;
        struct number_key key = NUMBER(SINK_GAP, sink->name);
        rc = s->ops->number_get(s, key, &stored, e);
        if (rc >= 0 && gap > stored)
            rc = s->ops->number_put(s, key, gap, e);
    }
    return rc < 0 ? rc : 0;
}

// Returns an enum output_gap, or an error. An operator that began to track its rows late may have
// missed retractions.
static int read_gap(struct store *s, const struct plan *p, const char *sink, struct err *e)
{
    int64_t gap = GAP_NONE, late = 0;
    int rc = s->ops->number_get(s, NUMBER(SINK_GAP, sink), &gap, e);

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (rc >= 0 && late == 0 && plan_node_sink(n) != NULL &&
            strcmp(plan_node_sink(n)->name, sink) == 0 && plan_sink_rows_can_leave(n))
            rc = s->ops->number_get(s, NUMBER(RETRACTS_LATE, n->id), &late, e);
    if (rc < 0)
        return rc;
    return late > 0 ? GAP_STALE_ROWS : (int)gap;
}

int sink_gaps_explain(struct store *s, const struct plan *before, const struct plan *after,
                      struct keyed_change *c, struct buf *missing, struct err *e)
{
    struct arena a = {0};
    int gap = GAP_NONE;

    for (const struct plan_node *n = NULL; gap >= 0 && (n = plan_next_sink(after, n)) != NULL;) {
        const char *sink = plan_node_sink(n)->name;
        struct backfill_plan b;

        if (!keyed_change_continues(c, after, false, sink) ||
            (gap = read_gap(s, before, sink, e)) <= GAP_NONE)
            continue;
        struct buf *out = gap == GAP_STALE_ROWS ? &c->stale : missing;
        buf_printf(out, "%ssink %s %s", out->n > 0 ? "; " : "", sink,
                   gap == GAP_STALE_ROWS
                       ? "may have stale rows or lack rows since a reload or an upgrade: after the "
                         "switch, remove stale rows at the receiver, and "
                       : "was added by a reload: if it still lacks earlier rows, ");
        if (backfill_plan_find(&b, after, sink, NULL, &a, &(struct err){0}) == 0)
            buf_printf(out, "run `leat outbox backfill %s %s`", after->job, sink);
        else
            buf_append_str(out, "produce the current rows again");
    }
    arena_deinit(&a);
    return gap < 0 ? gap : 0;
}

// --- resumed topics ---

static bool has_topic(const struct plan *p, int n_nodes, const char *topic)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + n_nodes; n++)
        if (n->kind == NODE_TO && strcmp(n->to.topic, topic) == 0)
            return true;
    return false;
}

// Tests whether the database at `path`, or that of another version, has written to the topic.
static bool was_written(const char *path, const char *topic)
{
    struct arena a = {0};
    const char *slash = strrchr(path, '/'), **names;
    const char *dir = slash != NULL ? arena_printf(&a, "%.*s", (int)(slash - path), path) : NULL;
    bool is_listed = dir != NULL && io_file_list(dir, &a, &names, &(struct err){0}) == 0;
    bool found = false;

    for (; is_listed && *names != NULL && !found; names++)
        if (strcmp(*names + strspn(*names, "0123456789"), ".db") == 0)
            found = jobfile_has_written(arena_printf(&a, "%s/%s", dir, *names), topic);
    arena_deinit(&a);
    return found;
}

void resumed_topics_explain(const struct plan *old, const struct plan *p, const char *path,
                            struct buf *out)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (n->kind != NODE_TO || has_topic(p, i, n->to.topic) ||
            has_topic(old, old->n_nodes, n->to.topic) ||
            !plan_keys_destination(p, true, n->to.topic) ||
            plan_keys_destination(old, true, n->to.topic) || !was_written(path, n->to.topic))
            continue;
        buf_printf(out,
                   "%stopic %s (line %d) gets no tombstones for the rows that have gone since the "
                   "job last wrote it, so it may keep their keys: write to a new topic, unless "
                   "this one has been deleted meanwhile",
                   out->n > 0 ? "; " : "", n->to.topic, n->line);
    }
}

// --- parked changes ---

enum { KEY_TEXT_BYTES = 256 };

struct tally {
    const struct plan *plan;
    const bool *nodes;
    int64_t count;
    int first_node;
    char first_key[KEY_TEXT_BYTES];
};

static int find_node(const struct plan *p, struct bytes id)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (bytes_eq_str(id, p->nodes[i].id))
            return i;
    return -1;
}

// An entry is the id of a node, which a slash and a suffix may follow.
static int node_of_entry(const struct plan *p, struct bytes entry)
{
    int node = find_node(p, entry);
    size_t n = entry.n;

    while (n > 0 && entry.p[n - 1] != '/')
        n--;
    return node >= 0 || n == 0 ? node : find_node(p, bytes_of(entry.p, n - 1));
}

static void count_change(void *arg, struct bytes entry, struct bytes key)
{
    struct tally *t = arg;
    int node = node_of_entry(t->plan, entry);

    if (node < 0 || !t->nodes[node] || t->plan->nodes[node].kind != NODE_CHANGES)
        return;
    if (t->count++ > 0)
        return;
    t->first_node = node;
    if (key.n > 0)
        key_text_format(key, t->first_key, sizeof t->first_key);
}

int parked_changes_explain(struct store *s, const struct plan *p, const bool *nodes,
                           struct buf *out, struct err *e)
{
    struct tally t = {.plan = p, .nodes = nodes};
    int rc = out->n > 0 ? 0 : current_rows_each_parked(s, count_change, &t, e);

    if (rc != 0 || t.count == 0)
        return rc;
    buf_printf(out,
               "outputs may keep an old key or get an update twice, because of %lld parked "
               "change%s, first at line %d for the key ",
               COUNTED(t.count), p->nodes[t.first_node].line);
    json_write_text(bytes_str(t.first_key), out);
    buf_append_str(out, " (check what their readers have for the keys of those dead letters)");
    return 0;
}
