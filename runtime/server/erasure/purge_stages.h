// SPDX-License-Identifier: Apache-2.0
//
// The stages of a purge that need the server (jobs/erasure/erasure.h), and the part that other
// processes have in them.
#ifndef LEAT_SERVER_ERASURE_PURGE_STAGES_H
#define LEAT_SERVER_ERASURE_PURGE_STAGES_H

#include "runtime/jobs/erasure/erasure.h"

int purge_versions(struct purge *p, struct err *e) LEAT_CHECKED;
int purge_copies(struct purge *p, struct err *e) LEAT_CHECKED;
// Invalidates the server's caches from which a route could still show a job's deleted data.
int purge_memory(struct purge *p, struct err *e) LEAT_CHECKED;
// Notes the places that no purge reaches, as the plans and the consumer groups declare them.
int purge_note_outside(struct purge *p, struct err *e) LEAT_CHECKED;

// --- the broker; on an external Kafka these functions do nothing ---

// Runs before redactions are submitted, and lets the broker forget old ones if it has too many.
int purge_make_room(struct purge *p, struct err *e) LEAT_CHECKED;
// Removes the decided commands, and awaits the redactions of the job's topics.
int purge_topics(struct purge *p, struct err *e) LEAT_CHECKED;
// Waits until the in-sync set has applied the topic's redactions, and has deleted the files that it
// had set aside. It notes the other nodes, and those that keep failing.
int purge_await_redactions(struct purge *p, const char *topic, struct err *e) LEAT_CHECKED;

// --- for the main thread ---

// Deletes the leftovers of each replicated shard whose copy has learned of a purge.
void purge_copies_tick(struct server *s);
// Appends the outcome of that to the shard's object in this process's status report.
void purge_copies_report(struct server *s, const char *instance, struct buf *json);

#endif
