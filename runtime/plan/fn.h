// SPDX-License-Identifier: Apache-2.0
//
// A user function as the engine sees it. The plan holds `struct fn`; scripts/host implements it
// over Lua. One signature for all of them: (value, ctx) in, a value out; nil drops the record.
// A function runs on the job's thread, and other threads need a copy. A call that fails leaves no
// trace: what it wrote is rolled back by the caller.
#ifndef LEAT_PLAN_FN_H
#define LEAT_PLAN_FN_H

#include "runtime/record/event.h"

struct tables;
struct tree;
struct tree_edit;
struct fn;
struct fn_entity;

// Values emitted by ctx:emit, in order, each with an optional key of its own.
struct fn_emit {
    struct value value;
    struct value key; // MISSING: the value keeps the event's key
};

// What ctx:timer, ctx:deadline and ctx:cancel asked for, in order.
struct fn_timer {
    struct bytes name;
    int64_t at; // event time, ms
    bool cancel;
    bool deadline; // `at` is a time of the wall clock
};

// The state and timers of the key for which a function of :process is called. A small state goes
// in and out as `state`. A large one goes in as `tree`, which the call does not change, and comes
// out as edits, unless the call replaces it.
struct fn_keyed {
    struct value state;      // in, without a tree: the state; out: the new one, MISSING for none
    struct tree *tree;       // in: the large state, with its root opened; NULL: see `state`
    bool used;               // out: the function has looked at ctx.state, or assigned to it
    bool edited;             // out, when `used`: the new state is given by `edits`, not by `state`
    struct tree_edit *edits; // out: to be applied in order
    size_t n_edits;
    struct fn_timer *timers; // out
    size_t n_timers;
};

struct fn_call {
    // What goes in.
    struct event *event;    // the record; its view is what `v` reads
    int64_t now;            // the step's clock, ms
    struct arena *arena;    // holds the results
    struct tables *tables;  // what ctx.db works on; NULL where there is no ctx.db
    uint64_t seed;          // seed of math.random, made from topic, partition and offset
    struct fn_keyed *keyed; // what ctx.state and ctx:timer work on; NULL outside of :process
    struct fn_entity *entity; // set for `decide` and `evolve` (fn_entity.h); otherwise NULL
    int64_t upgrade_from;   // `from` in a call of upgrade(old, from); 0 in every other call
    bool decoded;           // the caller computes with the result, so it must hold no tokens
    // What comes out.
    struct value result; // MISSING when nil was returned
    struct fn_emit *emits;
    size_t n_emits;
};

struct fieldplan;
struct fn_facts;

struct fn_ops {
    // 0, or the class of the error: LEAT_ELUA (error(), assert; text with the job's file:line),
    // LEAT_EMISSING (ctx:retry or a missing row in a verb), LEAT_ECONSTRAINT, LEAT_ETYPE,
    // LEAT_EBUDGET (time, memory), or an infrastructure code that came up through a verb (not
    // catchable by the job's pcall).
    int (*call)(struct fn *f, struct fn_call *c, struct err *e);
    // A stable description of the code (stripped bytecode and constants), for fingerprints.
    void (*fingerprint)(struct fn *f, struct buf *out);
    // Like `fingerprint`, but only of what can affect a result. It is never stored. Returns false
    // if that is not known. May be NULL.
    bool (*behavior)(struct fn *f, struct buf *out);
    // Implements fn_facts (fn_facts.h). May be NULL.
    const struct fn_facts *(*facts)(struct fn *f);
    // Adds the fields that the function reads by constant names to `fields`. Returns false if it
    // may read others. This is only a hint: a field that is not planned costs a second scan.
    bool (*plan_fields)(struct fn *f, struct fieldplan *fields);
    // Returns a copy for one other thread, or NULL. Its `call` returns LEAT_EAGAIN unless the
    // result depends on the record's value alone. The copy's results must not outlive it.
    struct fn *(*copy_pure)(struct fn *f);
    // Returns a copy that has the same results, or fails for lack of memory, or NULL. It shares
    // the interpreter of the copy `beside`, which must outlive it. If that is NULL it gets its own,
    // and subtracts the most memory that this may use from *budget, if that suffices. Optional.
    struct fn *(*copy)(struct fn *f, struct fn *beside, int64_t *budget);
    // Returns the memory of a copy's own interpreter, on any thread.
    size_t (*held)(const struct fn *copy);
    void (*free)(struct fn *f);
};

struct fn {
    const struct fn_ops *ops;
    const char *file; // the file in which the function is written
    int line;
};

static inline int fn_call(struct fn *f, struct fn_call *c, struct err *e)
{
    return f->ops->call(f, c, e);
}

#endif
