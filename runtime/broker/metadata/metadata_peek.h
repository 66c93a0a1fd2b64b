// SPDX-License-Identifier: Apache-2.0
//
// A look into meta.db from outside, whether a server has it open or not.
#ifndef LEAT_BROKER_METADATA_METADATA_PEEK_H
#define LEAT_BROKER_METADATA_METADATA_PEEK_H

#include "runtime/base/err.h"
#include "runtime/base/limits.h"
#include "runtime/base/uuid.h"

// 1 and the id of the topic of this name, 0 when there is none. LEAT_ENOTFOUND: there is no such
// file.
int metadata_peek_topic(const char *path, const char *name, struct uuid *id,
                        struct err *e) LEAT_CHECKED;

struct token;

// Gets a token whose previous secret still works. Returns false if there is none, or on an error.
bool metadata_peek_overlap(const char *path, struct token *out);

struct db;

struct peeked_partition {
    char topic[TOPIC_NAME_MAX + 1];
    bool deleted;  // the topic's files remain to be removed
    int64_t start; // the first offset that may be read
};

// Returns 1 and fills `out` if the open meta.db has a topic of this id, and 0 if it has none.
int metadata_peek_partition(struct db *db, struct uuid topic, int32_t partition,
                            struct peeked_partition *out, struct err *e) LEAT_CHECKED;

#endif
