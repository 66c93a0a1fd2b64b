// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/api/fetch_gather.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/read_damage.h"

#define STORAGE_ERROR_SINCE 6 // first Fetch version that knows KAFKA_STORAGE_ERROR
#define SLACK_BYTES 4096
#define UNREADABLE_LOG_MS 60000

static void part_clear(struct gather *g, struct fetch_part *part)
{
    buf_deinit(&g->records[part - g->parts]);
    aborted_list_deinit(&part->aborted);
    part->out->records = BYTES_LIT("");
}

void gather_reset(struct gather *g)
{
    for (int i = 0; i < g->n_done; i++)
        part_clear(g, &g->parts[i]);
    g->n_done = 0;
    g->bytes = g->empty_bytes = 0;
}

void gather_fail(struct gather *g, struct fetch_part *part, int16_t error)
{
    if (error == KAFKA_STORAGE_ERROR && g->version < STORAGE_ERROR_SINCE)
        error = KAFKA_NOT_LEADER;
    part->out->error_code = error;
    part->out->high_watermark = part->out->last_stable_offset = part->out->log_start_offset = -1;
    g->urgent = true;
}

// Logs a read error and sets the partition's error code. Corrupt data gets CORRUPT_MESSAGE, which
// clients report to the application; they would silently retry STORAGE_ERROR. That is wanted only
// while another node is about to take over.
static void fail_unreadable(struct gather *g, struct fetch_part *part, int rc, const struct err *e)
{
    struct slot *s = part->slot;
    int64_t now = clock_mono_ms(s->slots->clock);

    if (now >= s->quiet_until_ms) {
        s->quiet_until_ms = now + UNREADABLE_LOG_MS;
        struct trace_subject about =
            trace_partition("broker", partition_topic(s->partition), partition_index(s->partition));
        about.offset = &part->in->fetch_offset;
        warn_about(CODE("partition-damaged"), about, "%s/%d: %s", partition_topic(s->partition),
                   partition_index(s->partition), e->text);
    }
    bool is_final = rc == LEAT_ECORRUPT && !partition_expects_repair(s->partition);
    gather_fail(g, part, is_final ? KAFKA_CORRUPT_MESSAGE : KAFKA_STORAGE_ERROR);
}

static int16_t slot_error(const struct gather *g, const struct fetch_part *part)
{
    if (atomic_load(&part->slot->deleted))
        return api_slot_error(LEAT_ENOTFOUND, g->version >= FETCH_TOPIC_IDS_SINCE);
    if (g->is_refused)
        return KAFKA_NOT_LEADER;
    if (g->epoch >= 0)
        return api_compare_epochs(g->epoch, part->in->current_leader_epoch);
    return api_epoch_error(part->slot, part->in->current_leader_epoch);
}

// Uses the client's last fetched epoch to report where its log diverges from ours (KIP-595).
// Returns false for an epoch that this partition has not seen yet.
static bool find_divergence(struct fetch_part *part)
{
    struct epochs epochs;
    int32_t found, last = part->in->last_fetched_epoch;
    int64_t end = partition_epochs(part->slot->partition, &epochs);

    end = epochs_end(&epochs, last, end, &found);
    epochs_deinit(&epochs);
    if (found < last || end < part->in->fetch_offset) {
        part->out->diverging_epoch.epoch = found;
        part->out->diverging_epoch.end_offset = end;
    }
    return found >= 0;
}

static int16_t offset_error(struct fetch_part *part)
{
    struct partition *p = part->slot->partition;

    if (part->in->fetch_offset < partition_start(p))
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (part->in->last_fetched_epoch >= 0)
        return find_divergence(part) ? KAFKA_OK : KAFKA_OFFSET_OUT_OF_RANGE;
    return part->in->fetch_offset > partition_end(p) ? KAFKA_OFFSET_OUT_OF_RANGE : KAFKA_OK;
}

static int read_batches(struct gather *g, struct fetch_part *part, struct batch_run *run,
                        struct err *e)
{
    struct stable_read stable = {.offset = run->offset,
                                 .limit = run->limit,
                                 .bytes_max = run->bytes_max,
                                 .cached_only = run->cached_only};

    if (!g->committed || fail_switch("fetch_lists_no_aborts"))
        return partition_read_run(part->slot->partition, run, e);
    int rc = partition_read_stable(part->slot->partition, &stable, run->out, e);
    run->next = stable.next;
    part->aborted = stable.aborted;
    return rc;
}

// Removes the empty batches that compaction leaves, except an empty batch at the end of the buffer.
// Transaction markers are never empty, so the list of aborted transactions stays valid.
static void drop_empty_batches(struct buf *b)
{
    size_t kept = 0, size;

    for (size_t pos = 0; pos < b->n; pos += size) {
        size = BATCH_PREFIX_BYTES + load_be32(b->p + pos + BATCH_PREFIX_BYTES - sizeof(int32_t));
        if (size == BATCH_HEADER_BYTES && pos + size < b->n)
            continue;
        if (kept < pos)
            memmove(b->p + kept, b->p + pos, size);
        kept += size;
    }
    b->n = kept;
}

// Frees the unused capacity of a read buffer. The memory limits on responses count only the bytes
// that are sent, and a read may have loaded many more.
static void trim(struct buf *b)
{
    if (b->cap <= 4 * b->n + SLACK_BYTES)
        return;
    b->p = heap_realloc(b->p, b->n);
    b->cap = b->n;
}

static bool part_read(struct gather *g, struct fetch_part *part, bool cached_only)
{
    size_t own = part->in->partition_max_bytes > 0 ? (size_t)part->in->partition_max_bytes : 0;
    size_t room = g->room > g->bytes ? g->room - g->bytes : 0;
    struct buf *out = &g->records[part - g->parts];
    struct batch_run run = {.offset = part->in->fetch_offset,
                            .limit = part->seen,
                            .bytes_max = own < room ? own : room,
                            .cached_only = cached_only,
                            .out = out};
    struct err e;

    if (g->closed || (g->bytes > 0 && run.bytes_max == 0)) {
        g->urgent = true;
        return true;
    }
    if (run.offset % 16 == 1 && fail_switch("fetch_skips"))
        run.offset++;
    int rc = read_batches(g, part, &run, &e);
    if (rc == 0)
        drop_empty_batches(out);
    if (rc == LEAT_ERANGE) { // retention deleted the offset meanwhile
        gather_fail(g, part, KAFKA_OFFSET_OUT_OF_RANGE);
    } else if (rc < 0 && rc != LEAT_EBUSY) {
        fail_unreadable(g, part, rc, &e);
    } else if (g->bytes > 0 && out->n > run.bytes_max) { // the next batch does not fit
        g->closed = own >= room && out->n > SLACK_BYTES; // skip the remaining partitions
        g->urgent = true;
    } else if (rc == 0 && out->n > 0) {
        trim(out);
        if (run.offset % 16 == 1 && fail_switch("fetch_flips_bit"))
            out->p[out->n - 1] ^= 1;
        part->out->records = buf_bytes(out);
        g->bytes += out->n;
        g->empty_bytes += out->n == BATCH_HEADER_BYTES ? out->n : 0;
        g->urgent |= run.next < run.limit;
        return true;
    }
    part_clear(g, part);
    return rc != LEAT_EBUSY;
}

// Fills in one partition of the response. The log start, last stable offset and high watermark are
// read in that order, so that none of them exceeds the next.
static bool part_gather(struct gather *g, struct fetch_part *part, bool cached_only)
{
    const struct partition *p = part->slot->partition;
    struct fetch_response_partition *out = part->out;
    int16_t error = slot_error(g, part);

    out->log_start_offset = partition_start(p);
    out->last_stable_offset = partition_lso(p);
    out->high_watermark = partition_hw(p);
    part->seen = g->committed ? out->last_stable_offset : out->high_watermark;
    if (error == KAFKA_OK)
        error = offset_error(part);
    // A follower's log may lag, so only the leader may tell a consumer to change its position.
    if (g->is_follower && (error == KAFKA_OFFSET_OUT_OF_RANGE || out->diverging_epoch.epoch >= 0)) {
        out->diverging_epoch.end_offset = out->diverging_epoch.epoch = -1;
        error = KAFKA_NOT_LEADER;
    }
    out->preferred_read_replica =
        error == KAFKA_OK && out->diverging_epoch.epoch < 0 ? g->rack_reader : -1;
    if (error != KAFKA_OK)
        gather_fail(g, part, error);
    else if (out->diverging_epoch.epoch >= 0 || out->preferred_read_replica >= 0)
        g->urgent = true;
    else if (part->in->fetch_offset < part->seen)
        return part_read(g, part, cached_only);
    return true;
}

bool gather_parts(struct gather *g, bool cached_only)
{
    for (; g->n_done < g->n; g->n_done++)
        if (g->parts[g->n_done].slot != NULL && !part_gather(g, &g->parts[g->n_done], cached_only))
            return false;
    return true;
}

bool gather_is_stale(const struct gather *g)
{
    for (int i = 0; i < g->n; i++) {
        const struct fetch_part *part = &g->parts[i];
        const struct partition *p = part->slot->partition;

        if (part->seen != (g->committed ? partition_lso(p) : partition_hw(p)) ||
            slot_error(g, part) != KAFKA_OK)
            return true;
    }
    return false;
}

void gather_list_aborted(struct gather *g, struct arena *a)
{
    for (int i = 0; i < g->n; i++) {
        struct fetch_response_partition *out = g->parts[i].out;
        struct aborted_list *list = &g->parts[i].aborted;

        // As in Kafka, the aborted list is null (-1) for read_uncommitted on a known partition.
        out->aborted_transactions.n =
            g->committed || g->parts[i].slot == NULL ? (int32_t)list->n : -1;
        if (list->n > 0)
            out->aborted_transactions.items =
                WIRE_NEW(a, fetch_response_aborted_transaction, list->n);
        for (size_t k = 0; k < list->n; k++) {
            out->aborted_transactions.items[k].producer_id = list->items[k].producer_id;
            out->aborted_transactions.items[k].first_offset = list->items[k].first_offset;
        }
        aborted_list_deinit(list);
    }
}
