// SPDX-License-Identifier: Apache-2.0
//
// Event-sourced entities and their commands in a plan. A job with entities has these nodes:
//
//   from JOB.commands --> commands --> to JOB.events
//   from JOB.events ----> entity, one for each --> the readers of its :events()
//
// The commands node also passes each new event to the readers of the second source, in the
// command's transaction. runtime/engine/entities/job_entities.h describes how.
#ifndef LEAT_PLAN_PLAN_ENTITIES_H
#define LEAT_PLAN_PLAN_ENTITIES_H

#include "runtime/plan/plan.h"

// The ids of the two sources, and so the `entry` of their parked records.
#define COMMANDS_ENTRY "entity:commands"
#define EVENTS_ENTRY "entity:events"

// A field of events that no command leaves null, and whose null would not reach a column.
struct assumed_field {
    const struct assumed_field *next;
    struct bytes name, column;
    const char *table;
};

// The settings of an entity node.
struct plan_entity {
    const char *name;
    struct fn *evolve;
    struct value state; // the state before the first event: an object, or MISSING
    int64_t keep_ms;    // how long the results of its commands are kept
    // The types of its events' data, as an object with a field for each declared kind of event.
    struct plan_schema events;
    const char *personal; // a sorted JSON array of paths in its events' data, or NULL
    const struct assumed_field *assumed; // set by plan_lint_nulls
};

struct plan_command {
    const char *name; // unique in the job
    const char *entity;
    const char *path;          // an HTTP path, in which ":id" is the entity's id; may be NULL
    bool create;               // whether the entity must not exist yet; otherwise it must exist
    struct plan_schema params; // an object type; `type` is NULL without parameters
    struct value defaults;     // the values of absent parameters: an object, or MISSING
    struct fn *decide;
    struct plan_access access;
    int line;
};

// The settings of the commands node.
struct plan_commands {
    const char *commands_topic, *events_topic; // each has one partition
    struct plan_command *items;                // in file order
    int n;
};

// All functions also accept a plan that is not finished.

// Returns NULL if the job has no entities.
const struct plan_commands *plan_commands(const struct plan *p);
// Returns the index of the commands node, or -1.
int plan_commands_node(const struct plan *p);
// Returns NULL if there is no such command. `all` may be NULL.
const struct plan_command *plan_command_find(const struct plan_commands *all, struct bytes name);
// Returns the settings of an entity node, and NULL for any other node.
const struct plan_entity *plan_node_entity(const struct plan_node *n);
// Returns the index of the entity's node, or -1.
int plan_entity_find(const struct plan *p, struct bytes name);
// Returns the first command that has a parameter of a type which JSON lacks, and whose entity does
// not declare its events; or NULL.
const struct plan_command *plan_command_with_lost_types(const struct plan *p);
// Fails if the job declares `personal`, for a host whose topics are on an external cluster.
int plan_refuse_personal(const struct plan *p, struct err *e) LEAT_CHECKED;
// Tests whether the node reads JOB.commands, and whether it reads one of the two topics.
bool plan_is_command_source(const struct plan_node *n);
bool plan_is_entity_source(const struct plan_node *n);
// Tests whether the job has entities and this is the topic of their events.
bool plan_is_event_topic(const struct plan *p, const char *topic);

#endif
