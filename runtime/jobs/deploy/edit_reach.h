// SPDX-License-Identifier: Apache-2.0
//
// Impact analysis of an edit: which parts of a job it reaches, and whether their input is complete.
// A "part" is a table, or the state of an operator. The running version's database is only read.
//
// Renaming a local variable is no change, nor is editing an entry of a module that the function
// never reads. In a function of :lag, every edit counts. A function that mentions ctx.db depends on
// all declared tables: if it or one of them changes, all count as changed. Reading another field of
// a registered schema changes all tables of that source, if the source feeds a :sort, a join or a
// :process.
//
// A column cannot be dropped in place if it is in a key, a foreign key, or a constraint of the
// table or of another column, or if the same edit adds a column or result. Nor can the result of an
// aggregate that reads a changelog, or of a sliding window whose other results change too.
#ifndef LEAT_JOBS_DEPLOY_EDIT_REACH_H
#define LEAT_JOBS_DEPLOY_EDIT_REACH_H

#include "projections/jobfile.h"
#include "projections/deploy/version_lineage.h"

struct cluster_check;

enum part_change { PART_KEPT, PART_NEW, PART_CHANGED, PART_REMOVED };

struct edit_part {
    const char *table;   // NULL for an operator's state
    const char *subject; // for the user: "table totals", or "the state of `dedupe` on line 7"
    enum part_change change;
    bool is_lost; // its input no longer has all records that the running version has read
    // For a new part: a kept part that it reads, and whose older results it would not see; or NULL.
    const char *unseen;
    bool is_output;   // it is what a topic or sink remembers of its rows
    bool has_pending; // it leads to an output, and may have timers, windows or buffered records
};

// A topic, outbox or captured table that only the new plan reads.
struct edit_input {
    const char *topic;
    const char *events; // the outputs of events that its earlier records would reach, or NULL
    bool is_topic;
    bool is_queue;   // its rows are deleted once they are read
    bool is_missing; // the topic does not exist; the caller sets that
};

// A topic or sink that either plan writes.
struct edit_output {
    const char *subject; // "topic totals"
    enum part_change change;
    bool is_keyed; // it has rows by key, which a change corrects
};

struct edit_reach {
    struct arena arena; // owns everything below, apart from the plans
    const struct plan *plan, *old_plan;
    struct jobfile_comparison compared;
    struct lineage lineage, old_lineage; // the second is empty without `old_plan`
    struct edit_part *parts;             // the tables come first
    int n_parts;
    struct edit_output *outputs;
    int n_outputs;
    struct edit_input *inputs;
    int n_inputs;
    bool drops_input;   // the old plan has an input that the new one lacks
    bool needs_version; // in place, a stored result would differ from that of a new job
    bool only_deletes;  // it would not, but for what is removed
    bool adds_column;   // a table gains a column, which in place is empty in the existing rows
};

// Compares `p` with the database at `path`, which has run `old`. `old` is NULL if its code is not
// stored. Call edit_reach_deinit after a failure too.
int edit_reach_find(struct edit_reach *out, const struct plan *p, const struct plan *old,
                    const char *path, struct err *e) LEAT_CHECKED;
// Sets `is_lost` of the parts. `external` describes the inputs on an external cluster, or is NULL.
void edit_reach_find_losses(struct edit_reach *r, const char *data_dir, int runs,
                            const struct cluster_check *external);
void edit_reach_deinit(struct edit_reach *r);

// Appends the topics and sinks that the operator feeds, as in "topic a, sink b", unless `out`
// names them already.
void plan_name_outputs(const struct plan *p, int node, struct buf *out);

#endif
