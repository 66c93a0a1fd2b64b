// SPDX-License-Identifier: Apache-2.0
//
// What a failed expectation says besides the difference: the records that are parked, and the timer
// or window that has not fired, because that is most often where the missing ones are.
#include <string.h>

#include "runtime/base/buf.h"
#include "runtime/base/datetime.h"
#include "runtime/engine/deadlines/pending_timer.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"
#include "scripts/testkit/testing.h"

enum { HINTS_MAX = 3 };

struct hint {
    struct buf text;
    int n;
    bool sharded;              // the rows are from a union of shards, whose ids are not stable
    const struct buf *checked; // the hashes of records to leave out; NULL: none
};

// An id may be used again, and a retry may fail for another reason.
static uint64_t row_hash(const struct parked_row *r, bool sharded)
{
    uint64_t seed = (uint64_t)(sharded ? r->partition : r->id) << 32 ^ (uint64_t)r->offset;

    return bytes_hash(r->message, bytes_hash(r->topic, seed));
}

static bool is_checked(const struct hint *h, const struct parked_row *r)
{
    const struct buf *checked = h->checked;
    uint64_t hash = row_hash(r, h->sharded);

    for (size_t at = 0; checked != NULL && at < checked->n; at += sizeof hash)
        if (memcmp(checked->p + at, &hash, sizeof hash) == 0)
            return true;
    return false;
}

// Functions and table actions say themselves which line of the job they stand on.
static bool names_line(const struct parked_row *r)
{
    const uint8_t *colon = memchr(r->where.p, ':', r->where.n);

    return colon != NULL &&
           bytes_starts(r->message, bytes_of(r->where.p, (size_t)(colon - r->where.p) + 1));
}

static int hint_row(void *arg, const struct parked_row *r)
{
    struct hint *h = arg;

    if (r->state == PARKED_SEQUENCE || is_checked(h, r) || h->n++ >= HINTS_MAX)
        return 0;
    if (r->offset < 0) // born inside the job
        buf_printf(&h->text, "\n  parked: %.*s", BYTES_FMT(r->entry));
    else
        buf_printf(&h->text, "\n  parked: %.*s:%d@%lld", BYTES_FMT(r->topic), r->partition,
                   (long long)r->offset);
    buf_printf(&h->text, ", class %s: ", err_name(r->class));
    if (r->where.n > 0 && !names_line(r))
        buf_printf(&h->text, "%.*s: ", BYTES_FMT(r->where));
    buf_append_bytes(&h->text, r->message);
    return 0;
}

static const char *describe_parked(struct testing *t, const struct buf *checked)
{
    struct store *s = NULL;
    struct hint h = {.text = BUF_EMPTY, .sharded = plan_is_sharded(t->plan), .checked = checked};
    const char *text = "";

    if (driver_union(t->driver, &s, &(struct err){0}) == 0 &&
        s->ops->park_scan(s, NULL, NULL, hint_row, &h, NULL) == 0 && h.n > 0) {
        if (h.n > HINTS_MAX)
            buf_printf(&h.text, "\n  parked: %d more", h.n - HINTS_MAX);
        text = arena_strdup(&t->arena, buf_cstr(&h.text));
    }
    buf_deinit(&h.text);
    return text;
}

// Keeps, in *arg, the source whose watermark follows the clock last.
static enum search_step note_slowest(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_source **slowest = arg, *s = &edge.from->source;

    (void)p;
    if (edge.from->kind == NODE_SOURCE &&
        (*slowest == NULL || s->idle_ms < 0 ||
         ((*slowest)->idle_ms >= 0 && s->idle_ms > (*slowest)->idle_ms)))
        *slowest = s;
    return SEARCH_CONTINUE;
}

static const char *how_to_advance(struct testing *t, const struct plan_node *n)
{
    const struct plan *p = driver_plan(t->driver);
    const struct plan_source *s = NULL;
    char idle[32];

    (void)plan_search_upstream(p, n, note_slowest, &s);
    if (s == NULL)
        return "Call t:advance";
    if (s->idle_ms < 0)
        return arena_printf(&t->arena, "Send a later record: \"%s\" has `idle = false`", s->topic);
    duration_format(s->idle_ms, idle);
    return arena_printf(&t->arena,
                        "Send a later record, or t:advance further: the clock moves the watermark "
                        "only after the `idle` of \"%s\", %s",
                        s->topic, idle);
}

static const char *time_text(struct testing *t, int64_t ms)
{
    char text[DATETIME_TEXT_SIZE];

    if (ms < DATETIME_MIN || ms > DATETIME_MAX)
        return arena_printf(&t->arena, "%lld", (long long)ms);
    datetime_format(ms, text);
    return arena_strdup(&t->arena, text);
}

static const char *describe_pending(struct testing *t)
{
    struct pending_timer x = {0};
    const char *what = "a buffered record";

    for (struct driver *d = t->driver; d != NULL; d = driver_next_shard(d))
        if (driver_job(d) != NULL)
            pending_timer_find(driver_job(d), &x);
    if (x.node == NULL)
        return "";
    if (plan_node_has(x.node, TRAIT_TIMERS))
        what = x.node->effects->of.has_ttl ? "a timer or `ttl`" : "a timer";
    else if (x.node->kind == NODE_AGGREGATE)
        what = "a window";
    return arena_printf(&t->arena,
                        "\n  pending: %s on line %d is due at %s, but the watermark is %s."
                        "\n           %s",
                        what, x.node->line, time_text(t, x.due),
                        x.watermark == INT64_MIN ? "not set yet" : time_text(t, x.watermark),
                        how_to_advance(t, x.node));
}

const char *test_hint(struct testing *t)
{
    return arena_printf(&t->arena, "%s%s%s", describe_parked(t, NULL), test_view_errors_text(t),
                        describe_pending(t));
}

_Noreturn void test_differs(lua_State *L, struct testing *t, const char *what,
                            const char *difference)
{
    test_fails(L, t, what, arena_printf(&t->arena, "%s%s", difference, describe_pending(t)));
}

const char *test_parked_unchecked(struct testing *t)
{
    return describe_parked(t, &t->checked);
}

static int note_checked(void *arg, const struct parked_row *r)
{
    struct testing *t = arg;
    uint64_t hash = row_hash(r, plan_is_sharded(t->plan));

    buf_append(&t->checked, &hash, sizeof hash);
    return 0;
}

void test_parked_checked(struct testing *t)
{
    struct store *s = NULL;

    buf_clear(&t->checked);
    if (driver_union(t->driver, &s, &(struct err){0}) != 0 ||
        s->ops->park_scan(s, NULL, NULL, note_checked, t, NULL) != 0)
        buf_clear(&t->checked);
}
