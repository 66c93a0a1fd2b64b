// SPDX-License-Identifier: Apache-2.0
//
// An immutable snapshot of topic names, ids and partition counts, which consumer groups read
// without a lock. Also the sets of topic names that members subscribe to.
#ifndef LEAT_BROKER_TOPIC_LIST_SNAPSHOT_H
#define LEAT_BROKER_TOPIC_LIST_SNAPSHOT_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/uuid.h"

struct listed_topic {
    struct bytes name;
    struct uuid id;
    int32_t n_partitions;
};

struct topic_list {
    int64_t version;             // positive; changes whenever the topics do
    struct listed_topic *topics; // sorted by name
    size_t n;
    struct hashmap by_id;
    struct arena arena;
};

void topic_list_init(struct topic_list *l, int64_t version, size_t n_max);
void topic_list_deinit(struct topic_list *l);
// Appends a topic. Topics must be added in name order.
void topic_list_add(struct topic_list *l, struct bytes name, struct uuid id, int32_t n_partitions);
const struct listed_topic *topic_list_by_name(const struct topic_list *l, struct bytes name);
const struct listed_topic *topic_list_by_id(const struct topic_list *l, struct uuid id);

// A filter for the topics that the sender of a request may know of. All zeroes hides none.
struct topic_visibility {
    bool (*shows)(const void *arg, struct bytes topic);
    const void *arg;
    uint64_t generation; // a number that changes whenever the results of `shows` may have
};

bool topic_is_visible(const struct topic_visibility *v, struct bytes topic);

// A set of topic names. All zeroes is the empty set.
struct topic_names {
    struct bytes *items; // sorted and unique; shares one allocation with the strings
    int32_t n;
    size_t n_bytes; // bytes allocated for `items` and the strings
};

// Replaces the set by a copy of `names`, and returns whether it has changed.
bool topic_names_set(struct topic_names *s, const struct bytes *names, int32_t n);
void topic_names_clear(struct topic_names *s);
bool topic_names_eq(const struct topic_names *a, const struct topic_names *b);
size_t topic_names_size(const struct bytes *names, int32_t n);
// Sets `out` to the visible topics that the pattern matches. Fails as pattern_filter does.
int topic_pattern_match(struct bytes pattern, const struct topic_list *l,
                        const struct topic_visibility *visible, struct topic_names *out,
                        struct err *e) LEAT_CHECKED;

#endif
