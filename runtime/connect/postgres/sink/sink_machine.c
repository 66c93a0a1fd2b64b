// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/sink_machine.h"

#include "runtime/base/assert.h"
#include "runtime/base/minmax.h"

static enum pg_sink_action sleep_until(struct pg_sink_machine *m, int64_t at)
{
    m->wake_at = at;
    return PG_SLEEP;
}

static enum pg_sink_action on_woken(struct pg_sink_machine *m, const struct pg_sink_input *in)
{
    ASSERT(m->state == PG_DOWN || m->state == PG_IDLE);
    if (m->state == PG_IDLE && in->now >= m->renew_at) {
        m->state = PG_DOWN;
        return PG_CLOSE;
    }
    if (in->paused)
        return sleep_until(m, in->now + PG_PROBE_MS);
    if (m->state == PG_DOWN)
        return in->now >= m->retry_at ? PG_OPEN : sleep_until(m, m->retry_at);
    int64_t slice_at = in->compare_at != 0 ? max_i64(in->compare_at, m->rest_until) : INT64_MAX;
    m->has_slice = in->now >= slice_at;
    if (in->committed || in->now >= in->due || m->has_slice) {
        m->state = PG_READING;
        return PG_READ;
    }
    if (in->now < m->probe_at)
        return sleep_until(m, min_i64(min_i64(in->due, slice_at), m->probe_at));
    m->state = PG_PROBING;
    return PG_PROBE;
}

static enum pg_sink_action on_failed(struct pg_sink_machine *m, int64_t now)
{
    bool writes_again = m->state == PG_WRITING && m->backoff_ms != 0;
    int64_t rest = writes_again ? PG_REST_PER_WRITE_MS * (now - m->write_began) : 0;

    m->backoff_ms = m->backoff_ms == 0 ? PG_BACKOFF_FIRST_MS : 2 * m->backoff_ms;
    m->backoff_ms = min_i64(m->backoff_ms, PG_BACKOFF_MAX_MS);
    m->retry_at = now + max_i64(m->backoff_ms, min_i64(rest, PG_REST_MAX_MS));
    if (m->has_slice)
        m->rest_until = m->retry_at + PG_BACKOFF_MAX_MS;
    m->has_slice = false;
    m->state = PG_DOWN;
    return PG_CLOSE;
}

// Ends the backoff only here, and not at a new connection, whose first write may fail again.
static enum pg_sink_action become_idle(struct pg_sink_machine *m, int64_t now)
{
    m->backoff_ms = 0;
    m->state = m->has_slice ? PG_COMPARING : PG_IDLE;
    return m->has_slice ? PG_COMPARE : sleep_until(m, now);
}

static enum pg_sink_action on_compared(struct pg_sink_machine *m, const struct pg_sink_input *in)
{
    m->has_slice = false;
    m->rest_until = in->now + (in->slice_ms + 1) * (in->is_awaited ? 1 : PG_REST_PER_SLICE_MS);
    return become_idle(m, in->now);
}

static enum pg_sink_action on_succeeded(struct pg_sink_machine *m, int64_t now)
{
    ASSERT(m->state != PG_IDLE);
    if (m->state == PG_READING) {
        m->state = PG_WRITING;
        m->mode = PG_WRITE_BULK;
        m->write_began = now;
        return PG_WRITE;
    }
    m->probe_at = now + PG_PROBE_MS;
    if (m->state != PG_DOWN)
        return become_idle(m, now);
    m->renew_at = now + PG_SESSION_MS;
    m->state = PG_READING;
    return PG_READ;
}

enum pg_sink_action pg_sink_step(struct pg_sink_machine *m, const struct pg_sink_input *in)
{
    switch (in->event) {
    case PG_WOKEN:
        return on_woken(m, in);
    case PG_SUCCEEDED:
        return m->state == PG_COMPARING ? on_compared(m, in) : on_succeeded(m, in->now);
    case PG_NOTHING:
        ASSERT(m->state == PG_READING);
        return become_idle(m, in->now);
    case PG_DATA_ERROR:
        if (m->state != PG_WRITING || m->mode == PG_WRITE_IMMEDIATE)
            break;
        m->mode = m->mode == PG_WRITE_BULK ? PG_WRITE_SAVEPOINTS : PG_WRITE_IMMEDIATE;
        return PG_WRITE;
    case PG_FAILED:
        break;
    }
    return on_failed(m, in->now);
}
