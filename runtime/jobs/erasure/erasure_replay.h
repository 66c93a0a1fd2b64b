// SPDX-License-Identifier: Apache-2.0
//
// Applies a restored list of erasures to a running job, on a single server without clients
// (server/erasure/private_run.h). The job must have caught up before each call.
//
// The erasing events that the backup lacks happen again without `decide`. What an entity got after
// its erasure is not erased. An entity that the backup lacks stays in later exports, and loses its
// refused and parked commands. If other jobs send this one commands, the erasures happen one by
// one, at about 10 per second, so that one which a saga has just repeated is left out.
#ifndef LEAT_JOBS_ERASURE_ERASURE_REPLAY_H
#define LEAT_JOBS_ERASURE_ERASURE_REPLAY_H

#include "runtime/jobs/erasure/erasure_list.h"
#include "runtime/jobs/erasure/erasure.h"

struct erasure_replay {
    struct erasure_list list;
    struct erasure_list applied; // those that have no event in this job's history
    struct hashmap offsets;      // by uid: the offset of the command that was sent
    bool has_senders; // whether jobs send it commands, by which one erasure can cause another
    size_t next;      // the index in `list` at which sending continues
    struct hashmap by_uid, by_entity; // the job's erasures, and each entity's last one
    int64_t loaded;                   // the sequence number after those
    struct erasure_page absent;       // as in struct purge
    struct arena *absent_arena;       // the caller's, which must outlive that purge
};

// Appends an internal command for each entity that has yet to be erased, and waits for the disk.
// With `has_senders` it stops after one, and must be called until `next` is at the list's end.
int erasure_replay_send(struct erasure_replay *r, struct hosted_job *j, struct broker *b,
                        struct err *e) LEAT_CHECKED;
// Fails unless those commands have erased their entities. Stores APPLIED_ERASURES, and makes the
// job's erasures cover all fields of the list.
int erasure_replay_finish(struct erasure_replay *r, struct hosted_job *j,
                          struct err *e) LEAT_CHECKED;
void erasure_replay_deinit(struct erasure_replay *r);

// Masks, in the events of the stored lists, the fields that have become `personal`.
int purge_restored_lists(struct purge *p, struct err *e) LEAT_CHECKED;
// Copies APPLIED_ERASURES from version `runs` into the store of another, outside of a step.
int erasure_replay_inherit(const char *data_dir, const struct plan *p, int runs, struct store *s,
                           struct err *e) LEAT_CHECKED;

#endif
