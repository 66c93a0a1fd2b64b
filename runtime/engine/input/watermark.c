// SPDX-License-Identifier: Apache-2.0
//
// Event-time progress of one source.
//
//   partition   w = newest event time seen - disorder. Forward only.
//               drained   position = stable end          until its next record
//               idle      drained for idle_ms            counts no more in the minimum
//   source      w = min over its partitions that are not idle. Forward only.
//               all partitions idle and drained:
//               w = max(w, newest event time + (now - when it was read) - idle - disorder)
//
// So while nothing comes, event time goes on at the pace of the clock, from where it stands. For a
// source of what happens now that is the wall clock less idle and disorder. Readings of last year,
// sent in two files with a pause between them, stay last year's: w never jumps to the wall clock.
// The moment at which the newest record was read is stored with the offsets, so a restart changes
// nothing. A clock that has been set back before that moment says nothing about the time since:
// event time goes on from the moment at which that is seen.
//
// A quiet source that speaks again rarely does so on all partitions at the same instant: the second
// file's records of one partition are here some milliseconds before those of the next. The first
// must not make the others late. So a source wakes as a whole: all partitions count again, the
// silent ones with what the clock has made of them, until they have been silent for idle_ms more.
// Sources of one job that have all been quiet wake together, for the operators in which they meet.
//
// Forward only, also when a partition comes back from idle behind the others: an idle partition's w
// is raised along with the source's, so no w is ever below it. That is the same as remembering the
// source's w beside the minimum, and it means that the partitions' own values, which are stored
// with the offsets, are all that a restart needs. For the same reason what the clock does is
// written into the partitions.
//
// Where sources meet in one operator, that operator stands at the least of them. One that is idle
// would hold it back: its newest record may be years old, read a minute ago by a job that is built
// anew. So an idle source lets the others go on to the wall clock less idle and disorder
// (watermark_lets); it does not go there itself.
//
// What waits to be read keeps the clock out, also while its partition still counts as idle: records
// that came while the job was down or held up must not be late for having waited.
//
// A partition with an undecided transaction counts in the minimum again, even if it was idle. Its
// records have arrived, and the other partitions must not make them late while they wait.
//
// The clock counts in a step only. It is a reason for a step when it would make something due
// (watermark_at), and when a partition that held the others back turns idle (watermark_released).
// A look at the clock that leads to no step notes only since when partitions are drained. So what
// a job computes depends on its steps, which are written down, and not on how often it was called
// in between. watermark_at is a forecast that the next record may undo: people are shown w.
//
// The one exception to "forward only" is an operator's set-back (deadlines/time_set_back.h).
//
// Sums near the ends of int64 saturate: event times come from outside.
#include "runtime/engine/input/watermark.h"

#include "runtime/base/assert.h"

static int64_t minus(int64_t a, int64_t b)
{
    int64_t v;

    return __builtin_sub_overflow(a, b, &v) ? (b > 0 ? INT64_MIN + 1 : INT64_MAX) : v;
}

static int64_t plus(int64_t a, int64_t b)
{
    int64_t v;

    return __builtin_add_overflow(a, b, &v) ? (b > 0 ? INT64_MAX : INT64_MIN + 1) : v;
}

struct watermark watermark_new(int64_t disorder_ms, int64_t idle_ms)
{
    return (struct watermark){.disorder_ms = disorder_ms,
                              .idle_ms = idle_ms,
                              .w = WATERMARK_NONE,
                              .lets = WATERMARK_NONE,
                              .woke_at = WATERMARK_NONE,
                              .wakes = WATERMARK_NONE};
}

struct watermark_part watermark_part_new(int64_t w)
{
    return (struct watermark_part){.w = w,
                                   .ceiling = INT64_MAX,
                                   .newest = WATERMARK_NONE,
                                   .read_at = WATERMARK_NONE,
                                   .drained_since = DRAINED_NOT};
}

// No partition that counts is behind its source.
static bool watermark_is_sound(const struct watermark *m)
{
    for (int i = 0; i < m->n; i++)
        if (!m->parts[i].idle && m->parts[i].w < m->w)
            return false;
    return true;
}

// The minimum over those that count; the source's own when none does.
static int64_t minimum(const struct watermark *m)
{
    int64_t w = INT64_MAX;

    for (int i = 0; i < m->n; i++)
        if (!m->parts[i].idle && m->parts[i].w < w)
            w = m->parts[i].w;
    return w == INT64_MAX ? m->w : w;
}

static void raise(struct watermark *m, int64_t w)
{
    DEBUG_ASSERT(w >= m->w);
    m->w = w;
    for (int i = 0; i < m->n; i++)
        if (m->parts[i].w < w)
            m->parts[i].w = w;
}

static bool advance(struct watermark *m)
{
    int64_t w = minimum(m);

    if (w <= m->w)
        return false;
    raise(m, w); // only idle ones can be behind
    return true;
}

inline bool watermark_record(struct watermark *m, int i, int64_t t, int64_t now)
{
    struct watermark_part *p = &m->parts[i];
    int64_t before = p->idle ? WATERMARK_NONE : p->w;
    int64_t w = minus(t, m->disorder_ms);

    ASSERT(i < m->n);
    if (t >= p->newest) {
        p->newest = t;
        p->read_at = now;
    }
    p->idle = false;
    p->spoke = true;
    if (w > p->w && p->ceiling > p->w)
        p->w = w < p->ceiling ? w : p->ceiling;
    // One that was ahead of the minimum cannot have been what held it.
    return before > m->w ? false : advance(m);
}

// --- silence ---

// Since when its silence counts.
static int64_t silent_since(const struct watermark *m, const struct watermark_part *p)
{
    int64_t woke = m->wakes > m->woke_at ? m->wakes : m->woke_at;

    return p->drained_since > woke ? p->drained_since : woke;
}

static bool silent(const struct watermark *m, const struct watermark_part *p, int64_t now)
{
    int64_t since = silent_since(m, p);

    return p->idle || (m->idle_ms >= 0 && !p->spoke && since <= now && // DRAINED_NOT is later
                       minus(now, since) >= m->idle_ms);
}

// Idle, or drained for so long that it is about to be.
static bool is_out(const struct watermark *m, const struct watermark_part *p, int64_t now)
{
    return !p->held && (p->idle || (!p->waits && silent(m, p, now)));
}

int64_t watermark_silent_since(const struct watermark *m, int i)
{
    return m->parts[i].spoke ? DRAINED_NOT : silent_since(m, &m->parts[i]);
}

bool watermark_quiet(const struct watermark *m, int64_t now)
{
    for (int i = 0; i < m->n; i++)
        if (!silent(m, &m->parts[i], now))
            return false;
    return m->idle_ms >= 0 && m->n > 0;
}

bool watermark_waits(const struct watermark *m)
{
    for (int i = 0; i < m->n; i++)
        if (m->parts[i].waits)
            return true;
    return false;
}

static bool goes_on(const struct watermark *m, int64_t now)
{
    return watermark_quiet(m, now) && !watermark_waits(m);
}

void watermark_look(struct watermark *m, const bool *drained, int64_t now)
{
    if (m->wakes != WATERMARK_NONE)
        m->woke_at = m->wakes;
    m->wakes = WATERMARK_NONE;
    if (m->woke_at > now)
        m->woke_at = now;
    for (int i = 0; i < m->n; i++) {
        struct watermark_part *p = &m->parts[i];

        if (p->spoke)
            p->drained_since = DRAINED_NOT;
        p->spoke = false;
        p->waits = !drained[i];
        if (drained[i] && p->drained_since > now)
            p->drained_since = now;
        if (p->newest != WATERMARK_NONE && (p->read_at == WATERMARK_NONE || p->read_at > now))
            p->read_at = now;
    }
    DEBUG_ASSERT(watermark_is_sound(m));
}

enum { IS_SILENT = 1, IS_WAITING = 2, IS_HELD = 4 };

char watermark_silence(const struct watermark *m, int i, int64_t now)
{
    const struct watermark_part *p = &m->parts[i];

    return (char)('0' + IS_SILENT * silent(m, p, now) + IS_WAITING * p->waits + IS_HELD * p->held);
}

bool watermark_turns(const struct watermark *m, int64_t now)
{
    for (int i = 0; i < m->n; i++)
        if (is_out(m, &m->parts[i], now) != m->parts[i].idle)
            return true;
    return watermark_quiet(m, now) && watermark_waits(m);
}

void watermark_impose(struct watermark *m, int i, char silence)
{
    struct watermark_part *p = &m->parts[i];

    m->woke_at = m->wakes = WATERMARK_NONE;
    p->drained_since = (silence & IS_SILENT) != 0 ? 0 : DRAINED_NOT;
    p->waits = (silence & IS_WAITING) != 0;
    p->held = (silence & IS_HELD) != 0;
}

// --- the clock ---

// The newest record, of equally new ones the one that was read last.
static const struct watermark_part *newest(const struct watermark *m)
{
    const struct watermark_part *best = NULL;

    for (int i = 0; i < m->n; i++) {
        const struct watermark_part *p = &m->parts[i];

        if (p->newest != WATERMARK_NONE &&
            (best == NULL || p->newest > best->newest ||
             (p->newest == best->newest && p->read_at > best->read_at)))
            best = p;
    }
    return best;
}

static int64_t by_clock(const struct watermark *m, int64_t now)
{
    const struct watermark_part *p = newest(m);
    int64_t w;

    if (p == NULL)
        return m->w;
    w = minus(plus(p->newest, minus(now, p->read_at)), plus(m->disorder_ms, m->idle_ms));
    return w > m->w ? w : m->w;
}

int64_t watermark_by_clock(const struct watermark *m, int64_t now)
{
    return m->idle_ms >= 0 ? by_clock(m, now) : m->w;
}

// by_clock, solved for the clock: so it can be told after a restart as well. A result in the future
// means that the newest record was itself behind the watermark. The clock had then moved it by the
// time that record was read.
int64_t watermark_clock_at(const struct watermark *m, int64_t now)
{
    const struct watermark_part *p = newest(m);

    if (p == NULL || m->idle_ms < 0 || m->w <= minus(p->newest, m->disorder_ms))
        return WATERMARK_NONE;

    int64_t at = plus(minus(m->w, p->newest), plus(p->read_at, plus(m->disorder_ms, m->idle_ms)));

    if (at <= now)
        return at;
    return p->read_at < now ? p->read_at : now;
}

static void wake(struct watermark *m, int64_t now)
{
    int64_t w = by_clock(m, now);

    for (int i = 0; i < m->n; i++) {
        struct watermark_part *p = &m->parts[i];

        p->idle = false;
        if (!p->waits && p->w < w)
            p->w = w;
    }
    m->wakes = now;
}

bool watermark_clock(struct watermark *m, int64_t now, bool wakes)
{
    int64_t before = m->w;

    if (wakes) {
        wake(m, now);
        (void)advance(m);
        return m->w > before;
    }
    for (int i = 0; i < m->n; i++)
        m->parts[i].idle = is_out(m, &m->parts[i], now);
    (void)advance(m);
    if (goes_on(m, now))
        raise(m, by_clock(m, now));
    DEBUG_ASSERT(watermark_is_sound(m));
    return m->w > before;
}

int64_t watermark_at(const struct watermark *m, int64_t now)
{
    int64_t w = INT64_MAX;

    if (goes_on(m, now))
        return by_clock(m, now);
    for (int i = 0; i < m->n; i++)
        if (!is_out(m, &m->parts[i], now) && m->parts[i].w < w)
            w = m->parts[i].w;
    return w == INT64_MAX || w < m->w ? m->w : w;
}

bool watermark_released(const struct watermark *m, int64_t now)
{
    bool turns_idle = false, one_is_ahead = false;

    for (int i = 0; i < m->n; i++) {
        const struct watermark_part *p = &m->parts[i];

        turns_idle = turns_idle || (!p->idle && is_out(m, p, now));
        one_is_ahead = one_is_ahead || p->w > m->w;
    }
    return turns_idle && one_is_ahead && watermark_at(m, now) > m->w;
}

bool watermark_silent(const struct watermark *m, int64_t now)
{
    for (int i = 0; i < m->n; i++)
        if (m->parts[i].newest != WATERMARK_NONE || !is_out(m, &m->parts[i], now))
            return false;
    return m->n > 0;
}

int64_t watermark_lets(const struct watermark *m, int64_t now)
{
    int64_t w = watermark_at(m, now), clock = minus(now, plus(m->disorder_ms, m->idle_ms));

    if (m->lets > w)
        return m->lets;
    return goes_on(m, now) && clock > w ? clock : w;
}

int64_t watermark_next(const struct watermark *m, int64_t now)
{
    int64_t next = INT64_MAX;

    for (int i = 0; i < m->n && m->idle_ms >= 0; i++) {
        const struct watermark_part *p = &m->parts[i];
        int64_t since = silent_since(m, p);
        int64_t at = since == DRAINED_NOT ? INT64_MAX : plus(since, m->idle_ms);

        if (!p->idle && at > now && at < next)
            next = at;
    }
    return next;
}

int64_t watermark_reaches(const struct watermark *m, int64_t now, int64_t due)
{
    const struct watermark_part *p = newest(m);
    int64_t clock, own = INT64_MAX;

    if (due == INT64_MAX || !goes_on(m, now))
        return INT64_MAX;
    clock = plus(due, plus(m->disorder_ms, m->idle_ms));
    if (p != NULL)
        own = plus(minus(clock, p->newest), p->read_at);
    if (own <= now)
        own = INT64_MAX;
    return clock > now && clock < own ? clock : own;
}

void watermark_set_back(struct watermark *m, int64_t clock)
{
    int64_t w = minus(clock, m->disorder_ms);

    for (struct watermark_part *p = m->parts; p < m->parts + m->n; p++) {
        if (p->newest > clock || p->read_at > clock)
            p->read_at = clock;
        p->newest = p->newest > clock ? clock : p->newest;
        p->w = p->w > w ? w : p->w;
    }
    watermark_loaded(m);
}

void watermark_loaded(struct watermark *m)
{
    int64_t all = INT64_MAX;
    bool idle = m->n > 0;

    m->wakes = WATERMARK_NONE;
    for (int i = 0; i < m->n; i++) {
        idle = idle && m->parts[i].idle;
        all = m->parts[i].w < all ? m->parts[i].w : all;
    }
    m->w = idle ? all : WATERMARK_NONE;
    (void)advance(m);
    DEBUG_ASSERT(watermark_is_sound(m));
}
