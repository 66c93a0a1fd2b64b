// SPDX-License-Identifier: Apache-2.0
//
// Content-based routing: output topics whose names a `to` computes from its records.
//
// A topic cannot be created or fenced inside a step. So a step that has a record for a topic that
// is not open runs to its end, which finds all its new topics at once, and is then rolled back. The
// job opens its outputs as it does at startup, and repeats the step. A computed topic is:
//
//   state     event                                     next
//   unknown   a record is routed to it                  proposed
//   unknown   the job starts, and has published to it   kept
//   proposed  that record fails, or the step aborts     unknown
//   proposed  the step ends                             kept
//   kept      the job opens its outputs                 open: an output like any other
//   kept      the publisher now refuses the name        unknown, and so are the later ones
//
// Shadow mode opens no topics, and step replay opens them within the step.
//
// The job database has a NUMBER_ROUTED for each topic, and one for each pattern, which counts
// its topics. Both commit with the topic's first record, so max_topics does not
// depend on restarts.
//
// After a restart the job finds its computed topics in the relay's marks and, on the embedded
// broker, by its producer id. So a restored database is compared with all of them.
//
// The corrections of a reload must fit into what max_topics has left, but their topics count only
// once a later record goes there. `leat replay` does not know the topics that the job does not
// write, so it reports a record whose route collided with one of them as a difference.
//
// A name is refused, with the class `type`, if it differs from another topic's only in "." and "_",
// or is another job's event topic. `leat test` cannot detect that either. On an external cluster,
// opening the outputs starts a new producer, and the job waits if it may not create the topic.
#ifndef LEAT_ENGINE_OUTPUT_ROUTED_TOPICS_H
#define LEAT_ENGINE_OUTPUT_ROUTED_TOPICS_H

#include "runtime/engine/output/outputs.h"
#include "runtime/engine/routing.h"

// Like outputs_dest, but adds a topic that matches one of the plan's patterns.
int routed_topics_dest(struct outputs *o, const char *topic);
// Returns the enum output_kind of a topic that the plan names or may compute, or -1.
int routed_topics_kinds(const struct outputs *o, const char *topic);

// The remaining functions do nothing for a plan without a `route`.

// Adds the topics to which the job has published, before its outputs are fenced.
void routed_topics_restore(struct outputs *o, struct store *s, struct publisher *p);
// Tests whether the open step has rows for topics that are not open. If so, the topics survive the
// step's abort, and routed_topics_take_request returns true once.
bool routed_topics_request(struct outputs *o);
bool routed_topics_take_request(struct outputs *o);
// Forgets a requested topic and the later ones, if another writer has made its name unusable since
// the record was routed. The repeated step then parks that record. Returns whether it did.
bool routed_topics_withdraw(struct outputs *o, int dest, struct publisher *p);
// Stores the step's new topics.
int routed_topics_write(struct outputs *o, struct store *s, struct err *e) LEAT_CHECKED;

// For a listing: later topics are neither counted nor refused. To bound their number, it must call
// routed_topics_drop_uncounted after each row.
void routed_topics_lift_limit(struct outputs *o);
void routed_topics_drop_uncounted(struct outputs *o);

// These are called by outputs.c. `kinds` has each node's enum output_kind.
void routed_topics_init(struct outputs *o, const struct plan *p, const int *kinds);
void routed_topics_deinit(struct outputs *o);
void routed_topics_end_step(struct outputs *o, bool committed);

#endif
