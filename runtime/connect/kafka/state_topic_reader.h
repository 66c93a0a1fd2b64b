// SPDX-License-Identifier: Apache-2.0
//
// A read_committed consumer of one partition of a state topic. It joins no group and reads from the
// partition's leader, because a follower may lack the newest records. It belongs to one thread.
//
// The reader fetches from the partition's leader, even with client.rack.
#ifndef LEAT_CONNECT_KAFKA_STATE_TOPIC_READER_H
#define LEAT_CONNECT_KAFKA_STATE_TOPIC_READER_H

#include "runtime/base/thread_wakeup.h"
#include "runtime/connect/kafka/consumer_handle.h"

struct state_topic_reader {
    const char *name; // the topic
    int32_t partition;
    struct wakeup *wakeup;           // the event whose end cancels blocking calls
    struct consumer_handle consumer; // `rdk` and `access` must be set
    // The remaining fields are internal, and must be zero at first.
    rd_kafka_topic_t *topic;
    rd_kafka_queue_t *queue;     // the prefetched records; NULL while nothing is fetched
    rd_kafka_message_t *message; // the last record returned
    int64_t position;            // the offset below which every record has been returned
    bool throttled;              // whether the queue has been full since fetching started
};

struct state_topic_record {
    int64_t offset;
    struct bytes key, value; // valid until the next call
};

// Creates the consumer unless it exists. It can then be used for admin requests too.
int state_topic_reader_open(struct state_topic_reader *r, struct err *e) LEAT_CHECKED;
// Frees the consumer and its records. The reader can be opened again.
void state_topic_reader_close(struct state_topic_reader *r);
// Asks the leader for the log start offset and the last stable offset.
int state_topic_reader_offsets(struct state_topic_reader *r, int64_t *start, int64_t *end,
                               struct err *e) LEAT_CHECKED;
// Reads like state_log.read, but returns every record. Returns 0 early when it reaches the end.
int state_topic_reader_next(struct state_topic_reader *r, int64_t offset, int64_t wait_ms,
                            struct state_topic_record *out, struct err *e) LEAT_CHECKED;
// Stops fetching, and drops the prefetched records.
void state_topic_reader_pause(struct state_topic_reader *r);

#endif
