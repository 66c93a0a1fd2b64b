// SPDX-License-Identifier: Apache-2.0
//
// Background scrubbing: a thread rereads all partitions at a limited rate, so that corruption is
// found while a backup still has the records. It uses the checks of `leat verify`
// (log/verify_partition.h), opens no partition and changes no file.
//
//   idle ── the interval has elapsed, and the rate is not 0 ──► a pass over all partitions ─┐
//    ▲──────────────────────────────────────────────────────────────────────────────────────┘
//
// A damaged file is logged when first found, and counts as damaged until a complete pass no longer
// finds it so. Nothing is persisted: each pass starts at a random partition, so that a frequently
// restarted server does not always read the same ones.
//
// Every second, the thread also collects the damage that reads have found (log/read_damage.h).
//
// The first pass begins at most 10 minutes after the start. Up to 1,000 damaged files are counted,
// and while there is one, /status has "storage":{"state":"damaged","why":...}.
#ifndef LEAT_BROKER_STORAGE_SCRUBBER_H
#define LEAT_BROKER_STORAGE_SCRUBBER_H

#include "runtime/broker/broker.h"

#define SCRUB_FIRST_MS (10 * 60 * 1000) // longest delay from startup to the first scrub
#define SCRUB_DAMAGED_MAX 1000          // limit on the damaged files that are logged and counted

struct scrubber;

struct scrub_status {
    int64_t bytes, passes; // bytes verified and passes completed since startup
    int64_t damaged_files;
    char why[2 * ERR_TEXT_MAX]; // the problem with the first damaged file
};

struct scrubber *scrubber_new(struct broker *b);
int scrubber_start(struct scrubber *s, struct err *e) LEAT_CHECKED;
void scrubber_free(struct scrubber *s);
// Has the partition scrubbed at full speed, before the next partition of a pass.
void scrubber_request(struct broker *b, struct uuid topic, int32_t partition);
void scrubber_status(struct broker *b, struct scrub_status *out);

#endif
