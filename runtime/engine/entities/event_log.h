// SPDX-License-Identifier: Apache-2.0
//
// A job's account of its own event topic, as step functions without I/O.
//
// The job applies an event when it decides it, before the topic has it. The embedded broker gives
// consecutive offsets to the topic's only writer, so the job's position there simply moves past the
// event. On an external cluster, transaction markers take offsets too. There the job counts the
// event as `ahead`, and passes over it when it reads it back. An event that is read is
//
//   while                   with the header               is
//   no own event is known   none                          imported: it is applied
//   no own event is known   any number                    own: it is applied
//   ahead > 0               sequence - ahead              an echo: it has been applied
//   ahead = 0               sequence                      own: it is applied
//   otherwise                                             foreign: the job stops
//
// The job meets own events in a rebuild, in a replay, and after its database was lost or restored.
//
// On an external cluster, `leat replay` and `leat query --at` show an event in the commit that read
// it back, which is later than the one that decided it.
#ifndef LEAT_ENGINE_ENTITIES_EVENT_LOG_H
#define LEAT_ENGINE_ENTITIES_EVENT_LOG_H

#include "runtime/plan/entities/command_record.h"

// The stored part of the account.
struct event_log {
    int64_t sequence; // the number of the next event; 0 while no own event is known
    int64_t ahead;    // how many applied events lie beyond the job's position
};

// The job's position in the topic, and the topic's durable end.
struct event_offsets {
    int64_t next, stable;
};

enum event_origin { EVENT_IMPORTED, EVENT_OWN, EVENT_ECHO, EVENT_FOREIGN };

// Classifies the next event of the topic. `sequence` is from its header, or -1.
enum event_origin event_log_classify(const struct event_log *l, int64_t sequence);
// Notes that the job has read past that event, which is not foreign.
void event_log_read(struct event_log *l, int64_t sequence);
// Returns the number of the next event. The first is the job's position, so that numbers equal
// offsets where those are consecutive.
int64_t event_log_next(const struct event_log *l, int64_t position);
// Notes `n` decided events, and returns how far the position moves.
int64_t event_log_decided(struct event_log *l, int64_t position, int64_t n, bool consecutive);
struct event_progress event_log_progress(const struct event_log *l, struct event_offsets at);

#endif
