// SPDX-License-Identifier: Apache-2.0
//
// A job does not log what it did with each record. Its database has only the offsets, the parked
// (failed) records and the latest late records. Everything else is inferred from a dry run against
// the job's current state. The first matching row gives the answer:
//
//   situation                                     answer                                 certain
//   the job does not read the topic               wrong-topic or not-reloaded            yes
//   the record is stored as failed or late        parked, behind-parked, given-up, late  yes
//   the record is unread, or the job is stalled   waiting                                yes
//   it was read, and fails or is late only now    read, or expired                       if read
//   it stops at an operator edited since loading  not-reloaded                           no
//   anything else                                 the dry run's main finding             no
//
// A dry run is misleading for a record that the job has already processed: the record's row exists,
// dedupe has seen its id, and its window may have closed since.
#include "runtime/jobs/diagnose_record_effect.h"

#include <stdarg.h>
#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/entities/plan_entities.h"

static struct verdict_finding found(const struct evidence *ev, const char *code, int node,
                                    const char *fmt, ...) LEAT_PRINTF(4, 5);

static struct verdict_finding found(const struct evidence *ev, const char *code, int node,
                                    const char *fmt, ...)
{
    char text[2 * ERR_TEXT_MAX];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    return (struct verdict_finding){
        .code = code, .node = node, .sentence = arena_strdup(ev->arena, text)};
}

static bool is(struct verdict_finding f, const char *code)
{
    return f.code != NULL && strcmp(f.code, code) == 0;
}

static const char *time_text(const struct evidence *ev, int64_t ms)
{
    char text[DATETIME_TEXT_SIZE];

    if (ms < DATETIME_MIN || ms > DATETIME_MAX)
        return "an unknown time";
    datetime_format(ms, text);
    return arena_printf(ev->arena, "%.10s %.8s UTC", text, text + 11);
}

// --- one operator ---

static const char *shown(const char *json)
{
    return json != NULL ? json : "null";
}

static bool changes_nothing(const struct dry_note *x)
{
    return x->kind == DRY_ROW && strcmp(shown(x->old), shown(x->value)) == 0;
}

static struct verdict_finding of_note(const struct evidence *ev, int node, const struct dry_note *x)
{
    switch (x->kind) {
    case DRY_FAILED:
        return found(ev, "parked", node, "fails: %s", x->name);
    case DRY_LATE:
        return found(ev, "late", node,
                     "%s it as late: its event time is %s, and the watermark is at %s", x->name,
                     time_text(ev, x->time), time_text(ev, x->watermark));
    case DRY_EXPIRED:
        return found(
            ev, "expired", node,
            "writes row %s of %s, but that row's ttl expired at %s, and the watermark is at %s",
            shown(x->key), x->name, time_text(ev, x->time), time_text(ev, ev->run.tables_time));
    case DRY_ROW:
        if (changes_nothing(x))
            return found(ev, "unchanged", node,
                         "leaves row %s of %s unchanged: it already has these values",
                         shown(x->key), x->name);
        return found(ev, "effect", node, "%s row %s of %s",
                     x->value == NULL ? "deletes"
                     : x->old == NULL ? "adds"
                                      : "changes",
                     shown(x->key), x->name);
    case DRY_PUBLISHED:
        return found(ev, "effect", node, "publishes to %s", x->name);
    case DRY_NO_ROW:
        if (ev->run.nodes[node].counts[DRY_PASSED] > 0)
            break;
        return found(ev, "other-key", node, "finds no row with the key %s in %s", shown(x->key),
                     x->name);
    case DRY_SKIPPED:
        return found(ev, "skipped-type", node, "skips it: it has no case for the type %s",
                     shown(x->value));
    default:
        break;
    }
    return found(ev, "passed", node, "passes it on");
}

// Returns the finding that ranks higher as an explanation, e.g. "writes a row" above "filtered".
static struct verdict_finding more_significant(struct verdict_finding a, struct verdict_finding b)
{
    static const char *const order[] = {"parked",    "late",      "expired",   "effect",
                                        "duplicate", "unchanged", "other-key", "skipped-type",
                                        "kept",      "filtered",  "passed"};

    for (size_t i = 0; i < ARRAY_LEN(order) && !is(a, order[i]); i++)
        if (is(b, order[i]))
            return b;
    return a;
}

struct verdict_finding record_effect_at(const struct evidence *ev, int node)
{
    const struct plan_node *n = &ev->plan->nodes[node];
    const struct dry_node *d = &ev->run.nodes[node];
    struct verdict_finding f = {.node = node};

    for (int i = 0; i < d->n_notes; i++)
        f = more_significant(f, of_note(ev, node, &d->notes[i]));
    if (f.code != NULL)
        return f;
    if (n->effects->of.drops_duplicates)
        return found(ev, "duplicate", node, "drops it as a duplicate");
    if (node == plan_commands_node(ev->plan))
        return found(ev, "filtered", node,
                     "emits no event: the command is refused, is a repeat, or changes nothing");
    if (n->kind == NODE_MATCH || plan_node_has(n, TRAIT_SINK))
        return found(ev, "unchanged", node, "takes it, and changes nothing");
    if (n->shape != 0 && !plan_node_has(n, TRAIT_IMMEDIATE))
        return found(ev, "kept", node, "adds it to its state");
    return found(ev, "filtered", node, "drops it");
}

// --- what the dry run shows ---

// Returns whether the key `json`, or one column of it, equals the key that the user expects.
static bool names_key(const struct evidence *ev, const char *json)
{
    const char *parts = arena_printf(
        ev->arena, ",%.*s,", (int)strlen(json) - (*json == '[' ? 2 : 0), json + (*json == '['));
    struct buf text = BUF_EMPTY;

    json_write_text(bytes_str(ev->expect), &text);
    bool named = strstr(parts, arena_printf(ev->arena, ",%s,", buf_cstr(&text))) != NULL ||
                 strstr(parts, arena_printf(ev->arena, ",%s,", ev->expect)) != NULL;
    buf_deinit(&text);
    return named;
}

// Explains a missing row: finds the row that the record writes instead of the expected one.
static struct verdict_finding other_row(const struct evidence *ev)
{
    struct verdict_finding f = {0};

    for (int i = 0; i < ev->plan->n_nodes && ev->expect != NULL; i++)
        for (int k = 0; k < ev->run.nodes[i].n_notes; k++) {
            const struct dry_note *x = &ev->run.nodes[i].notes[k];

            if (k + 1 == DRY_NOTES_MAX || (x->kind == DRY_ROW && names_key(ev, shown(x->key))))
                return (struct verdict_finding){0};
            if (x->kind == DRY_ROW && f.code == NULL)
                f = found(ev, "other-key", i, "writes row %s of %s, and no row with the key %s",
                          shown(x->key), x->name, ev->expect);
        }
    return f;
}

static bool was_read(const struct evidence *ev)
{
    return ev->stored && ev->run.record.offset < ev->trace.next;
}

static struct verdict_finding find_now(const struct evidence *ev)
{
    struct verdict_finding f = {0};

    if (ev->run_error.code != 0)
        return found(ev, "untried", -1, "A dry run is not possible: %s.", ev->run_error.text);
    if (ev->run.blocked_by != 0 && (!was_read(ev) || ev->run.blocked_by == ev->trace.head_id)) {
        f = found(
            ev, "behind-parked", -1,
            "It would be blocked by parked record %lld, which has the same key, state or row.",
            (long long)ev->run.blocked_by);
        f.parked = ev->run.blocked_by;
        return f;
    }
    for (int i = 0; i < ev->plan->n_nodes; i++)
        if (ev->run.nodes[i].reached)
            f = more_significant(f, record_effect_at(ev, i));
    if (f.code == NULL)
        return found(ev, "filtered", -1, "No operator reads this source.");
    if (is(f, "effect") || is(f, "unchanged")) {
        struct verdict_finding other = other_row(ev);
        f = other.code != NULL ? other : f;
    }
    const struct plan_node *n = &ev->plan->nodes[f.node];
    return found(ev, f.code, f.node, "`%s` in line %d %s.", plan_node_word(n), n->line, f.sentence);
}

// --- recorded facts ---

static struct verdict_finding find_waiting(const struct evidence *ev)
{
    const struct job_status *s = &ev->status;
    const char *unread =
        ev->stored ? "The job has not read it yet" : "The job is not reading records";

    if (s->state != JOB_RUNNING)
        return found(ev, "waiting", -1, "%s, as it %s: %s.", unread,
                     s->state == JOB_STOPPED ? "has stopped" : "is stalled", s->why);
    if (s->hold.why[0] != 0)
        return found(ev, "waiting", -1, "%s: %s.", unread, s->hold.why);
    return found(ev, "waiting", -1, "%s: its lag is %lld.", unread, (long long)s->lag);
}

static struct verdict_finding find_parked(const struct evidence *ev)
{
    const struct record_trace *t = &ev->trace;
    struct verdict_finding f;

    if (strcmp(t->state, "skipped") == 0)
        f = found(ev, "given-up", -1, "It was parked, and then skipped: %s.", t->message);
    else if (strcmp(t->state, "sequence") == 0)
        f = found(ev, "behind-parked", -1,
                  "It is blocked by parked record %lld, which has the same key.",
                  (long long)t->head_id);
    else
        f = found(ev, "parked", -1, "It failed, and waits for %s as parked record %lld: %s.",
                  strcmp(t->state, "retry") == 0 ? "its next retry" : "an operator action",
                  (long long)t->parked_id, t->message);
    f.parked = is(f, "behind-parked") ? t->head_id : t->parked_id;
    return f;
}

static struct verdict_finding find_past(const struct evidence *ev)
{
    const struct record_trace *t = &ev->trace;
    bool gaps = t->gaps;
    int late_at = -1;

    for (int i = 0; i < ev->plan->n_nodes; i++) {
        const struct plan_node *n = &ev->plan->nodes[i];

        gaps = gaps || (n->kind == NODE_SOURCE && n->source.from_latest);
        late_at = t->late_at != NULL && strcmp(n->id, t->late_at) == 0 ? i : late_at;
    }
    if (t->parked_id != 0)
        return find_parked(ev);
    if (t->late_at != NULL)
        return found(
            ev, "late", late_at,
            "It was late: its event time is %s, and %s had advanced the watermark to %s. "
            "It was %s.",
            time_text(ev, t->time),
            t->clock_at == INT64_MIN ? "earlier records" : "the clock, while the input was idle,",
            time_text(ev, t->watermark), t->late_processed ? "still processed" : "dropped");
    if (!was_read(ev))
        return find_waiting(ev);
    return found(
        ev, "read", -1,
        "The job has read it%s. It is not parked, and %s. Nothing else about it is recorded.",
        gaps ? ", or started or resumed after it" : "",
        t->late_unknown ? "it is no longer known whether it was late" : "it was not late");
}

// --- the answer ---

static struct verdict_finding find_wrong_topic(const struct evidence *ev)
{
    const char *topics = NULL;

    if (ev->saved != NULL && plan_reads(ev->saved, bytes_str(ev->topic)))
        return found(ev, "not-reloaded", -1,
                     "The saved file reads %s, but it has not been reloaded.", ev->topic);
    for (int i = 0; i < ev->plan->n_nodes; i++) {
        const struct plan_node *n = &ev->plan->nodes[i];

        if (n->kind == NODE_SOURCE)
            topics = topics == NULL ? n->source.topic
                                    : arena_printf(ev->arena, "%s, %s", topics, n->source.topic);
    }
    return found(ev, "wrong-topic", -1, "The job does not read %s. It reads %s.", ev->topic,
                 topics != NULL ? topics : "no topic");
}

// Returns whether plan `p` has an operator identical to `n`, including everything upstream of it.
static bool has_same_node(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].fingerprint == n->fingerprint)
            return true;
    return false;
}

// Detects that the record's window has no row only because the table's ttl has deleted the row.
static struct verdict_finding find_expired_window(const struct evidence *ev, int node)
{
    const struct plan_node *n = &ev->plan->nodes[node];
    const struct dry_note *x = ev->run.nodes[node].notes;
    int64_t ttl_ms;

    if (n->kind != NODE_AGGREGATE || n->aggregate.table < 0 ||
        n->aggregate.window.kind == WINDOW_SESSION)
        return (struct verdict_finding){0};
    while (x->kind != DRY_LATE)
        x++;
    const struct plan_table *t = &ev->plan->tables[n->aggregate.table];
    if (t->ttl == NULL || duration_parse(bytes_of(t->ttl, strcspn(t->ttl, " ")), &ttl_ms) != 0 ||
        ev->run.tables_time < x->time ||
        ev->run.tables_time - x->time - n->aggregate.window.size_ms <= ttl_ms)
        return (struct verdict_finding){0};
    return found(
        ev, "expired", node,
        "It was on time for its window, but rows of %s expire %s, and the watermark is at %s.",
        t->name, t->ttl, time_text(ev, ev->run.tables_time));
}

static struct verdict_finding find_answer(const struct evidence *ev, const struct verdict *v)
{
    if (ev->stored && !is(v->past, "read"))
        return v->past;
    if (!ev->stored && ev->status.state != JOB_RUNNING)
        return find_waiting(ev);
    if (ev->stored && is(v->now, "late")) {
        struct verdict_finding expired = find_expired_window(ev, v->now.node);
        return expired.code != NULL && !ev->trace.late_unknown ? expired : v->past;
    }
    if (ev->stored && (is(v->now, "parked") || is(v->now, "duplicate") || is(v->now, "untried")))
        return v->past;
    if (v->now.node >= 0 && !is(v->now, "effect") && ev->saved != NULL &&
        !has_same_node(ev->saved, &ev->plan->nodes[v->now.node]))
        return found(ev, "not-reloaded", v->now.node,
                     "%s The saved file differs there, but has not been reloaded.",
                     v->now.sentence);
    return v->now;
}

static const char *find_remark(const struct evidence *ev, const struct verdict *v)
{
    if (is(v->answer, "read") && !is(v->now, "untried"))
        return "A record that was already read sees its own rows and ids, and windows that have "
               "closed since. So this does not show that it had no effect.";
    if (ev->saved == NULL)
        return "The saved file does not load. This result is for the running job.";
    if (ev->saved->fingerprint != ev->plan->fingerprint && !is(v->answer, "not-reloaded"))
        return "The saved file has changes that have not been reloaded. This result is for the "
               "running job.";
    if (was_read(ev) && ev->trace.changed)
        return "The job has changed, so the record may have passed through different operators.";
    return NULL;
}

struct verdict record_effect_of(const struct evidence *ev)
{
    struct verdict v = {0};

    if (!plan_reads(ev->plan, bytes_str(ev->topic)))
        return (struct verdict){.answer = find_wrong_topic(ev), .known = true};
    if (ev->stored)
        v.past = find_past(ev);
    v.now = find_now(ev);
    v.answer = find_answer(ev, &v);
    v.known = is(v.past, v.answer.code) || is(v.answer, "waiting");
    v.remark = find_remark(ev, &v);
    return v;
}
