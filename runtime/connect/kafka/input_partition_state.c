// SPDX-License-Identifier: Apache-2.0
//
// Log divergence detection. An offset does not identify its log: librdkafka continues at its offset
// in a recreated topic, and before 2.1 also in a log that was truncated and has grown again. So a
// known record is fetched again and compared:
//
//   state      accepts records     leaves on                                  to
//   TRUSTED    yes                 job start with a stored mark               VERIFYING
//                                  a failed fetch or connection, a pause      SUSPECT
//   SUSPECT    no                  librdkafka has fetched something           VERIFYING
//   VERIFYING  no                  the last record is the same, or deleted    TRUSTED
//                                  another interruption                       SUSPECT
//   any                            a different record, or the log stays short DIVERGED
//   DIVERGED   no: the job stops   partition_state_reset                      TRUSTED
//
// After an interruption, the old record is refetched and compared only once new records have
// arrived. If it were compared earlier, the log could be replaced before the next fetch.
//
// A partition's log can also be replaced between two successful fetches. The last fetched record
// then comes from the new log, so comparing it proves nothing. A periodic check (the audit)
// therefore refetches an older record (the anchor). If the anchor is unchanged, the record that was
// newest when the audit began becomes the next anchor. The job stores the anchor, so that a restart
// cannot skip its audit.
//
// OFFSET_OUT_OF_RANGE does not say whether the offset is too low or too high; ListOffsets tells.
#include "runtime/connect/kafka/input_partition_state.h"

#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"

void partition_state_init(struct external_partition *f, const char *topic, int32_t partition)
{
    *f = (struct external_partition){.topic = topic, .partition = partition};
    fetch_buffer_init(&f->buffer, &(struct source_place){.epoch = -1});
}

void partition_state_reset(struct external_partition *f)
{
    int64_t id = f->check.id;

    fetch_buffer_deinit(&f->buffer);
    partition_state_init(f, f->topic, f->partition);
    f->check.id = id + 1;
}

void partition_state_read_from(struct external_partition *f, const struct source_place *at)
{
    ASSERT(!f->reading && at->next >= 0);
    fetch_buffer_init(&f->buffer, at);
    f->reading = true;
    f->trust = PARTITION_STATE_TRUSTED;
    f->anchor = at->anchor.sign != 0 ? at->anchor : at->mark;
    if (f->anchor.offset != at->mark.offset)
        (void)partition_state_audit(f);
    f->short_ms = f->seen.stable < at->next ? f->seen.sent_ms : 0;
}

void partition_state_put(struct external_partition *f, struct bytes batch, struct source_mark last,
                         int32_t epoch)
{
    fetch_buffer_put(&f->buffer, batch, last, epoch);
    err_clear(&f->error);
    if (f->anchor.sign == 0)
        f->anchor = last;
}

void partition_state_skip(struct external_partition *f, int64_t offset)
{
    fetch_buffer_skip(&f->buffer, offset);
    err_clear(&f->error);
}

// --- divergence checks ---

static bool can_check(struct source_mark m)
{
    return m.sign != 0 && !fail_switch("ext_no_last_record");
}

static void open_check(struct external_partition *f, struct source_mark m,
                       struct source_mark next_anchor)
{
    f->check = (struct partition_state_check){
        .id = f->check.id + 1, .open = true, .mark = m, .next_anchor = next_anchor};
}

static void close_check(struct external_partition *f, bool same)
{
    f->check.open = false;
    err_clear(&f->check.error);
    f->check.failed = !same;
    if (!same)
        f->trust = PARTITION_STATE_DIVERGED;
    else if (f->trust == PARTITION_STATE_VERIFYING)
        f->trust = PARTITION_STATE_TRUSTED;
    f->anchor = f->check.next_anchor;
}

void partition_state_found(struct external_partition *f, struct source_mark found)
{
    ASSERT(f->check.open);
    if (!f->reading && found.offset > f->check.mark.offset)
        f->cleaned = found.offset;
    close_check(f, found.offset > f->check.mark.offset || found.sign == f->check.mark.sign);
}

void partition_state_suspect(struct external_partition *f)
{
    if (f->trust != PARTITION_STATE_DIVERGED && can_check(f->buffer.last))
        f->trust = PARTITION_STATE_SUSPECT;
}

bool partition_state_accepts(struct external_partition *f)
{
    if (f->trust == PARTITION_STATE_SUSPECT) {
        open_check(f, f->buffer.last, f->anchor);
        f->trust = PARTITION_STATE_VERIFYING;
    }
    return f->trust == PARTITION_STATE_TRUSTED && f->fault.code == 0;
}

bool partition_state_audit(struct external_partition *f)
{
    if (f->check.open || f->trust == PARTITION_STATE_DIVERGED || !can_check(f->anchor))
        return false;
    open_check(f, f->anchor, f->buffer.last);
    return true;
}

int64_t partition_state_lasted_ms(int64_t *since, bool holds, int64_t now)
{
    *since = !holds ? 0 : *since != 0 ? *since : now;
    return holds ? now - *since : 0;
}

// Returns whether the partition now ends below offsets that were already read. A stale leader can
// report that briefly, so the log counts as truncated only if the condition persists.
static bool check_length(struct external_partition *f, const struct leader_offsets *s)
{
    bool lacks_mark =
        f->check.open && f->check.out_of_range_ms != 0 && s->stable <= f->check.mark.offset;
    bool is_short = s->stable < s->position || lacks_mark;

    if (is_short)
        partition_state_suspect(f);
    if (partition_state_lasted_ms(&f->short_ms, is_short, s->sent_ms) >=
        PARTITION_STATE_CONFIRM_MS) {
        f->trust = PARTITION_STATE_DIVERGED;
        f->check.open = f->check.open && !lacks_mark;
    }
    return is_short;
}

bool partition_state_update(struct external_partition *f, const struct leader_offsets *s)
{
    int64_t start = s->start >= 0 ? s->start : f->seen.start;

    f->seen = *s;
    f->seen.start = start;
    if (check_length(f, s) || s->start < 0)
        return false;
    if (f->check.open && f->check.out_of_range_ms != 0 && f->check.out_of_range_ms <= s->sent_ms) {
        f->check.out_of_range_ms = 0;
        if (f->check.mark.offset < start)
            close_check(f, true);
    }
    if (f->out_of_range_ms == 0 || f->out_of_range_ms > s->sent_ms)
        return false;
    f->out_of_range_ms = 0;
    if (f->buffer.position >= start)
        return f->trust != PARTITION_STATE_DIVERGED;
    (void)err_set(&f->fault, LEAT_ERANGE, "the log begins at %lld", (long long)start);
    return false;
}

// --- results for the job ---

static int not_yet(const struct external_partition *f, struct err *e)
{
    return err_set(e, LEAT_EAGAIN, "the leader of %s/%d has not responded yet", f->topic,
                   f->partition);
}

static int diverged_error(struct err *e)
{
    return err_set(
        e, LEAT_ESTOPPED,
        "it is not the log that the job has read (was it recreated, truncated or restored?)");
}

int partition_state_bounds(const struct external_partition *f, int64_t now, int64_t *start,
                           int64_t *stable, struct err *e)
{
    *start = f->seen.start;
    *stable = f->seen.stable;
    if (f->reading && f->trust == PARTITION_STATE_DIVERGED)
        return diverged_error(e);
    if (f->seen.sent_ms == 0 || now > f->seen.stale_ms ||
        (f->short_ms != 0 && f->trust != PARTITION_STATE_DIVERGED))
        return not_yet(f, e);
    if (f->trust == PARTITION_STATE_VERIFYING && f->check.error.code != 0)
        return err_forward(e, f->check.error.code, &f->check.error);
    return f->error.code != 0 ? err_forward(e, f->error.code, &f->error) : 0;
}

int partition_state_resume(struct external_partition *f, struct source_mark m, struct err *e)
{
    if (f->reading || !can_check(m))
        return 0;
    if (m.offset != f->check.mark.offset || m.sign != f->check.mark.sign) {
        open_check(f, m, (struct source_mark){0});
        f->trust = PARTITION_STATE_VERIFYING;
    }
    if (f->check.open)
        return f->check.error.code != 0 ? err_forward(e, f->check.error.code, &f->check.error)
                                        : not_yet(f, e);
    return f->trust == PARTITION_STATE_DIVERGED ? diverged_error(e) : 0;
}

// If a refetched record turned out to be different, returns that record's original offset and
// checksum, so that a restarted job also detects that the log was replaced. The newest record may
// come from the new log, and would pass the check.
struct source_mark partition_state_mark(const struct external_partition *f, int64_t next)
{
    bool disproved = f->reading && f->trust == PARTITION_STATE_DIVERGED && f->check.failed;

    return disproved && f->check.mark.offset < next ? f->check.mark
                                                    : fetch_buffer_mark(&f->buffer, next);
}

struct source_hold partition_state_hold(struct external_partition *f, int64_t now)
{
    int64_t end = f->seen.stable;
    // Negative control: an open transaction goes unnoticed until a fetch response shows it.
    int64_t high =
        fail_switch("ext_high_from_fetch") ? f->high : max_i64(f->high, f->listed_high.offset);

    if (high <= end)
        return (struct source_hold){0};
    if (f->held_ms == 0 || f->held_at != end) {
        f->held_ms = now;
        f->held_at = end;
    }
    return (struct source_hold){.offsets = high - end,
                                .producer_id = SOURCE_PRODUCER_UNKNOWN,
                                .first_offset = end,
                                .age_ms = now - f->held_ms};
}

int partition_state_starved(struct external_partition *f, int64_t now, struct err *e)
{
    if (f->fault.code != 0)
        return err_forward(e, f->fault.code, &f->fault);
    if (f->starved_ms == 0)
        f->starved_ms = now;
    if (f->oversized)
        return err_set(
            e, LEAT_ECONNECT,
            "cannot read %s/%d at offset %lld: the cluster's response is larger than the client "
            "property receive.message.max.bytes; raise that, and restart leat",
            f->topic, f->partition, (long long)f->buffer.position);
    if (now - f->starved_ms < PARTITION_STATE_STUCK_MS)
        return not_yet(f, e);
    return err_set(e, LEAT_ECONNECT,
                   "the leader of %s/%d has not sent the records from offset %lld on for %lld s: "
                   "check that broker, its quotas and the network",
                   f->topic, f->partition, (long long)f->buffer.position,
                   (long long)((now - f->starved_ms) / 1000));
}
