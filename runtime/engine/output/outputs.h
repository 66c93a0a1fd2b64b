// SPDX-License-Identifier: Apache-2.0
//
// What a step wants to publish, kept in memory until its end. Essay in outputs.c.
#ifndef LEAT_ENGINE_OUTPUT_OUTPUTS_H
#define LEAT_ENGINE_OUTPUT_OUTPUTS_H

#include "runtime/engine/output/batch_packer.h"
#include "runtime/engine/publisher.h"
#include "runtime/engine/store.h"
#include "runtime/engine/worker_pool.h"

// What a topic gets from the job, besides plain events.
enum output_kind {
    OUTPUT_ROWS = 1,    // changes of rows, of which a later one replaces an earlier one
    OUTPUT_PACED = 2,   // records that depend on ticks, or on where steps end
    OUTPUT_LETTERS = 4, // dead letters, and the replies of sinks: a rebuild cannot compare them
};

// One output topic.
struct output_dest {
    const char *topic;
    int kinds; // bits of enum output_kind
    struct uuid id;
    int32_t n_partitions;
    int64_t row_bytes_max;     // the size of the largest row that the topic takes
    struct output_slot *slots; // one per partition
    bool counted;              // it is known to count towards a max_topics (routed_topics.h)
};

// The batch that takes the next row of one output partition, while a step's rows are written.
struct output_slot {
    int32_t rows; // how many it has; 0: the next row starts a batch
    int64_t bytes;
    size_t batch; // its index in outputs.batches
};

struct output_row {
    int dest;
    bool null_key, null_value;
    int32_t n_headers;
    uint32_t partition_hint; // the source's partition, which a row without a key stays with
    int64_t time;
    size_t pos; // where key, value, headers and cause start in outputs.bytes
    uint32_t key_n, headers_n, cause_n;
    uint32_t spread; // its partition is this number modulo the topic's partitions
    size_t value_n;
};

struct output_batch {
    size_t first, end;          // where its rows are listed in outputs.order
    size_t pos, room;           // where its bytes start in outputs.packed, and the most they take
    struct outbox_batch stored; // without places, and with only the length of its bytes
};

struct outputs {
    struct publisher *limits; // the source of the topics' size limits; NULL: they are the default
    struct output_dest *dests;
    int n_dests;
    int n_fixed; // the dests that the plan names; the later ones are computed
    struct routed_topics *routed; // NULL unless the plan has a `route` (routed_topics.h)
    struct output_row *rows;
    size_t n, cap;
    size_t *batch_of, *order; // each row's batch, and the rows batch by batch, as they are written
    struct buf bytes;
    struct output_batch *batches; // the rows as they were written, in the order of their ids
    size_t n_batches, cap_batches;
    size_t n_sealed; // the batches of a sealed step, which stay while the next step adds rows
    struct buf packed;
    struct packer packer;
    int64_t n_spilled;     // the rows of this step that outputs_spilled has dropped from memory
    int64_t first_spilled; // the id of the first of them
    // another version has published the running record's events (primary_version_position.h)
    bool is_published;
    bool committed; // the rows are committed; they stay until the next step begins
};

struct outputs_mark {
    size_t n, bytes;
};

// Makes a destination for each topic of the plan's `to` nodes, and for its dead topic.
void outputs_init(struct outputs *o, const struct plan *p);
void outputs_deinit(struct outputs *o);
// Frees the last step's rows, between steps. The relay then reads them from the store.
void outputs_release(struct outputs *o);
// Ids and partition counts from the publisher; creates topics that do not exist.
int outputs_open(struct outputs *o, struct publisher *p, struct err *e) LEAT_CHECKED;
void outputs_reopen(struct outputs *o); // the next outputs_open looks the topics up again
int outputs_dest(const struct outputs *o, const char *topic); // index into dests, or -1
// Appends a destination and returns its index. The name is not copied.
int outputs_add_dest(struct outputs *o, const char *topic, int kinds);

// A row for outputs_add, which copies it, or fails with LEAT_EBUDGET if no batch could hold it.
struct output_new {
    int dest;
    struct bytes key, value;
    const struct header *headers;
    size_t n_headers;
    int64_t time;
    struct bytes topic; // topic, partition and offset name the record that caused the row
    int32_t partition;
    int64_t offset;
};
int outputs_add(struct outputs *o, const struct output_new *row, struct err *e) LEAT_CHECKED;
// A row that is encoded, and whose `dest` and `pos` are not set yet.
struct output_encoded {
    struct output_row row;
    size_t size; // what counts against the topic's limit
};
// These two are the halves of outputs_add. The first appends to `b`, and may run on any thread.
void outputs_encode(const struct output_new *row, struct buf *b, struct output_encoded *out);
int outputs_add_encoded(struct outputs *o, int dest, const struct output_encoded *x,
                        const uint8_t *bytes, struct err *e) LEAT_CHECKED;
// Adds what outputs_row gave in an earlier step, unless the job no longer has its topic.
void outputs_add_again(struct outputs *o, const struct outbox_row *row);
// A row as it is before it is written. Its `partition` is that of the record which caused it.
struct outbox_row outputs_row(const struct outputs *o, const struct output_row *r);
// The partition that such a row goes to.
int32_t outputs_partition(const struct outbox_row *row, int32_t n_partitions);
struct outputs_mark outputs_mark(const struct outputs *o);
void outputs_undo(struct outputs *o, struct outputs_mark m);
// Takes out the rows for which `drops` returns 1. After an error the step must be aborted.
int outputs_sift(struct outputs *o,
                 int (*drops)(void *arg, const struct outbox_row *r, struct err *e), void *arg,
                 struct err *e) LEAT_CHECKED;

// Empties the outputs for a new step, and looks up the topics' size limits.
void outputs_begin(struct outputs *o);
// Writes the rows to the store's outbox at the end of a step, and fixes their partitions and
// batches. outputs_committed or outputs_aborted must follow.
int outputs_write(struct outputs *o, struct store *s, enum job_scouting pool,
                  struct err *e) LEAT_CHECKED;
void outputs_committed(struct outputs *o);
// Drops the written rows from memory, so that the same step can add and write more.
void outputs_spilled(struct outputs *o);
void outputs_aborted(struct outputs *o);
// Whether all committed batches with an id above `after` are still in memory. If so, outputs_scan
// gives them as the store's outbox_scan would.
bool outputs_hold(const struct outputs *o, int64_t after);
int outputs_scan(const struct outputs *o, int64_t after, int max,
                 int (*each)(void *arg, const struct outbox_batch *b), void *arg);

#endif
