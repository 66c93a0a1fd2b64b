// SPDX-License-Identifier: Apache-2.0
//
// The wire format of record replication, without I/O. A frame is a big-endian 32-bit length, a type
// byte and the fields of that type, whose sizes are given below; offsets take 8 bytes. A partition
// is its topic's id (16) and its index (4). replication_protocol.h has the order of the frames.
#ifndef LEAT_CLUSTER_REPLICA_FRAMES_H
#define LEAT_CLUSTER_REPLICA_FRAMES_H

#include "runtime/base/formats.h"
#include "runtime/cluster/replication_protocol.h"

#define REPLICA_FRAMES_VERSION VERSION_OF(REPLICA_FRAMES)
enum {
    REPLICA_FRAME_BYTES_MAX = 128 * 1024 * 1024, // twice the largest batch
    REPLICA_RECORDS_HEADER_BYTES = 73,           // a `records` frame without batches
};

enum replica_frame_type {
    // version (2), cluster (16), epoch (4), connection (8), leader (4), follower (4),
    // its disk (16), metadata index (8), ignored bytes
    REPLICA_OPEN = 1,
    // entries: partition, start, end, high watermark, damaged (1), the number of leader epochs (4),
    // and for each the epoch (4) and its first offset
    REPLICA_HAVE = 2,
    // disk is full (1), and optionally that it takes `trust` (1); ignored bytes
    REPLICA_HAVE_END = 3,
    REPLICA_CUT = 4,   // partition, offset
    REPLICA_RESET = 5, // partition, the reset point (partition_reset.h)
    // partition, metadata index (8), offset, next offset, start, high watermark, cleaning limit,
    // whole batches
    REPLICA_RECORDS = 6,
    REPLICA_SYNCED = 7, // the number of `records` frames (8)
    REPLICA_TRUST = 8,  // nothing
};

// It has no padding, so its bytes can be the key of a hash map.
struct partition_key {
    struct uuid topic;
    int32_t index;
};

// A frame. Only the fields of its type are used, and a decoded `body` points into the frame.
struct replica_frame {
    enum replica_frame_type type;
    struct uuid cluster;
    struct replica_open open;
    struct replica_health health;
    struct partition_key key;
    int64_t offset; // of a cut
    struct replica_records records;
    uint64_t n_frames;
    struct bytes body; // the entries, the reset point or the batches
};

// Appends the frame, with its length.
void replica_frame_encode(const struct replica_frame *f, struct buf *out);
// Writes the header of a `records` frame whose `n_bytes` of batches the caller puts behind it.
void replica_records_header(struct partition_key key, const struct replica_records *records,
                            size_t n_bytes, uint8_t out[REPLICA_RECORDS_HEADER_BYTES]);
// Decodes a frame without its length. Fails with LEAT_EPROTO, or with LEAT_EUNSUPPORTED for another
// version. It checks neither entries nor batches.
int replica_frame_decode(struct bytes bytes, struct replica_frame *out) LEAT_CHECKED;

// Appends an entry to the body of a `have` frame.
void replica_have_encode(struct partition_key key, const struct replica_have *have,
                         struct buf *out);
// Takes the first entry from `entries`. Returns 1, 0 at the end, or LEAT_EPROTO. After 1, the
// caller frees have->epochs.
int replica_have_decode(struct bytes *entries, struct partition_key *key,
                        struct replica_have *have) LEAT_CHECKED;

#endif
