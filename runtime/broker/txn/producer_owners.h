// SPDX-License-Identifier: Apache-2.0
//
// A bounded LRU table of the principal that each producer id belongs to. Ids are consecutive and
// thus easy to guess, and a batch with another's id could fence that producer or make its next
// batch look like a duplicate.
//
// A full table forgets the least recently used ids of the principal that has the most, so a
// principal that requests many ids displaces its own. The table is not persisted: a forgotten id,
// like any id after a restart, belongs to the next principal that uses it. In a cluster, that also
// applies to the ids that followers give out or have reserved.
//
// A batch with another's id, or with one that was never given out, gets error 31. The id of a
// transactional producer moves to any principal that may write its transactional id. The ids of
// jobs are refused to every client, with error 49.
#ifndef LEAT_BROKER_TXN_PRODUCER_OWNERS_H
#define LEAT_BROKER_TXN_PRODUCER_OWNERS_H

#include <stddef.h>
#include <stdint.h>

// Limit PRODUCER_OWNERS_MAX (Security, count): Producer ids whose owners the server remembers while
// ACLs are in force. Beyond this, the principal with the most ids loses its least recently used
// ones, each of which then belongs to the next principal that uses it. In a cluster, that also
// applies to the ids that followers give out or have reserved.
#define PRODUCER_OWNERS_MAX 100000 // about 15 MiB

struct producer_owners;

// Creates a table of at most `ids_max` ids.
struct producer_owners *producer_owners_new(size_t ids_max);
// Frees a table. `t` may be NULL.
void producer_owners_free(struct producer_owners *t);
// Returns false if the id belongs to another principal. Otherwise it now belongs to this one.
bool producer_owners_claim(struct producer_owners *t, int64_t id, const char *principal);
// Gives the id to the principal, whoever had it.
void producer_owners_assign(struct producer_owners *t, int64_t id, const char *principal);

#endif
