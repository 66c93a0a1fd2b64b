// SPDX-License-Identifier: Apache-2.0
//
// A stateful stage between a source's decoder and the plan. It gets each record that was decoded as
// a change of a row (event.change), and passes any number of records on. Its state is in the job
// database, and commits with the step. debezium_stage.c is the only implementation.
#ifndef LEAT_ENGINE_INPUT_SOURCE_STAGE_H
#define LEAT_ENGINE_INPUT_SOURCE_STAGE_H

#include "runtime/engine/input/input.h"

struct job;
struct run;
struct source_stage;

// Where a stage sends its records.
struct source_stage_next {
    // Runs or parks the head of `p`. Returns 1 if the job stops before it.
    int (*enter)(struct job *j, struct input_part *p, struct err *e);
    struct job *job;
    bool omit; // a row's change only reaches the stage's state
};

enum { SOURCE_STAGE_DONE = 1 };

struct source_stage_ops {
    // Returns the row that a change has, or BYTES_NULL if it deletes the row.
    struct bytes (*row)(const struct event *ev);
    // Applies the head's change, and passes on each record that results. Returns like next->enter.
    int (*record)(struct run *r, const struct input_source *s, struct input_part *p,
                  const struct source_stage_next *next, struct err *e);
    // Prepares an event for a retry or a dry run. `class` is the result of input_decode. Returns 0
    // if the event must now enter the plan, SOURCE_STAGE_DONE if it must not, or an error.
    int (*again)(struct run *r, const struct input_source *s, struct event *ev, int class,
                 struct err *e);
    // Lists the stage's conditions. It reads the store only if `may_read`.
    void (*conditions)(struct run *r, const struct input_source *s, int64_t lag, int64_t now,
                       bool may_read, struct diagnostics *out);
    void (*close)(struct source_stage *stage);
};

struct source_stage {
    const struct source_stage_ops *ops;
};

// Opens the stage of a plan's node. *out is NULL if the node is no source, or needs no stage.
int source_stage_open(struct source_stage **out, struct states *states, const struct plan_node *n,
                      struct err *e) LEAT_CHECKED;
// Calls source_stage_ops.again if the event is a change, and otherwise returns `class`.
int source_stage_again(struct run *r, const struct input_source *s, struct event *ev, int class,
                       struct err *e) LEAT_CHECKED;

// Lists the conditions of the stages and of the operators.
void source_stages_conditions(struct run *r, const struct inputs *in, int64_t lag, int64_t now,
                              bool may_read, struct diagnostics *out);

// Tests whether the partition's head goes through the stage of its source.
static inline bool source_stage_takes(const struct input_part *p)
{
    return p->class != LEAT_ECRASH && p->event.change != NULL;
}

#endif
