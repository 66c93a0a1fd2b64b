// SPDX-License-Identifier: Apache-2.0
//
// State machine for one input partition on an external cluster. It does no I/O and reads no clock;
// times are monotonic milliseconds. See input_partition_state.c.
#ifndef LEAT_CONNECT_KAFKA_INPUT_PARTITION_STATE_H
#define LEAT_CONNECT_KAFKA_INPUT_PARTITION_STATE_H

#include "runtime/connect/kafka/fetch_buffer.h"

enum {
    // how long a shorter log or partition count must persist to be believed
    PARTITION_STATE_CONFIRM_MS = 5000,
    PARTITION_STATE_STUCK_MS = 10000 // time until the job reports a stalled fetch
};

enum partition_state_trust {
    PARTITION_STATE_TRUSTED,
    PARTITION_STATE_SUSPECT,
    PARTITION_STATE_VERIFYING,
    PARTITION_STATE_DIVERGED
};

// A request to fetch a known record again, to verify that the log is still the same.
struct partition_state_check {
    int64_t id; // sequence number, so that late responses to older checks are ignored
    bool open;  // the check has no result yet
    bool failed;
    struct source_mark mark;
    struct source_mark next_anchor; // the record to refetch next time, if this check passes
    int64_t out_of_range_ms;        // when the refetch got OFFSET_OUT_OF_RANGE; 0: it did not
    struct err error;               // why the record cannot be read at the moment
};

// A partition's start and last stable offsets, as reported by its leader (ListOffsets).
struct leader_offsets {
    int64_t sent_ms;  // time of the request; 0: no response yet
    int64_t position; // the offset up to which we had fetched when the request was sent
    int64_t start;    // log start offset; -1: not requested
    int64_t stable;
    int64_t stale_ms; // the time after which these offsets are too old to use
};

// A partition's high watermark, as reported by its leader (ListOffsets with read_uncommitted).
struct listed_high {
    int64_t sent_ms; // time of the request; 0: no response yet
    int64_t offset;
};

struct external_partition {
    const char *topic;
    int32_t partition;
    struct leader_offsets seen;
    struct listed_high listed_high;
    int64_t high;   // high watermark in the last fetch response, whose age is unknown
    bool reading;   // the job has set its start position
    bool oversized; // librdkafka has dropped a fetch response as too large
    struct fetch_buffer buffer;
    enum partition_state_trust trust;
    struct source_mark anchor; // a verified record, refetched to detect a replaced log
    struct partition_state_check check;
    int64_t cleaned; // if compaction had removed the job's last record: the next one's offset
    int64_t out_of_range_ms; // when a fetch got OFFSET_OUT_OF_RANGE; 0: none is pending
    int64_t short_ms;        // since when the log has ended below our position; 0: it does not
    int64_t starved_ms;      // since when fetches have lagged behind the job; 0: they do not
    int64_t held_ms;         // since when the last stable offset has been stuck at `held_at`
    int64_t held_at;
    struct err error; // transient error: why the partition cannot be read now
    struct err fault; // permanent error, reported once the buffered records are consumed
};

void partition_state_init(struct external_partition *f, const char *topic, int32_t partition);
// Frees the records and clears everything except topic and partition.
void partition_state_reset(struct external_partition *f);
void partition_state_read_from(struct external_partition *f, const struct source_place *at);
void partition_state_put(struct external_partition *f, struct bytes batch, struct source_mark last,
                         int32_t epoch);
void partition_state_skip(struct external_partition *f, int64_t offset);

int partition_state_bounds(const struct external_partition *f, int64_t now, int64_t *start,
                           int64_t *stable, struct err *e) LEAT_CHECKED;
int partition_state_resume(struct external_partition *f, struct source_mark m,
                           struct err *e) LEAT_CHECKED;
struct source_mark partition_state_mark(const struct external_partition *f, int64_t next);
struct source_hold partition_state_hold(struct external_partition *f, int64_t now);
// Returns the error to report when the job asks for records that have not been fetched yet.
int partition_state_starved(struct external_partition *f, int64_t now, struct err *e) LEAT_CHECKED;

// Returns for how long the condition `holds` has been true. *since stores when it became true.
int64_t partition_state_lasted_ms(int64_t *since, bool holds, int64_t now);
// Applies a ListOffsets response. Returns true if the consumer must be restarted.
bool partition_state_update(struct external_partition *f, const struct leader_offsets *s);
// Marks the partition as needing a check that its log was not replaced. Call it whenever fetching
// was interrupted.
void partition_state_suspect(struct external_partition *f);
// Returns whether fetched records may be buffered. After an interrupted fetch, first starts a check
// that the log was not replaced.
bool partition_state_accepts(struct external_partition *f);
// Schedules a refetch of an old record, to detect a replaced log. Returns whether it was scheduled.
bool partition_state_audit(struct external_partition *f);
// Compares a refetched record with the original, to tell whether the log was replaced. `found` has
// the record's offset and checksum, or the log end offset and a checksum of 0.
void partition_state_found(struct external_partition *f, struct source_mark found);

#endif
