// SPDX-License-Identifier: Apache-2.0
//
// Job files: a Lua file in, a plan out.
#ifndef LEAT_SCRIPTS_SCRIPT_H
#define LEAT_SCRIPTS_SCRIPT_H

#include "runtime/engine/operator.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_shard.h"

// The names that files have asked for with param(name), so that a parameter can be told that is
// given and fits nothing.
struct script_asked {
    char names[256][64];
    int n;
};

// Adds the name unless it is there, or there is no room.
void script_asked_add(struct script_asked *asked, const char *name);

struct catalog;
struct job_permissions;
struct schema;
struct sink_catalog;

// Gives the code with which a job has last run, or returns false.
struct script_earlier {
    bool (*code)(const struct script_earlier *self, const struct plan *p, struct buf *out);
};

// Where a job that declares no edition gets one.
struct script_editions {
    int fallback; // the edition of a job without stored data; 0: EDITION_DEFAULT
    // Returns the edition of the job's data in `data_dir`, or 0. May be NULL.
    int (*stored)(const char *data_dir, const struct plan *p);
    const char *data_dir;
};

struct script_options {
    const char *file;  // as shown in messages; read from disk unless text is given
    struct bytes text; // the source, or BYTES_NULL
    struct bytes code; // plan.code of an earlier load; it replaces `file`, `text` and `params`
    const char *const
        *params; // "name=value", NULL-terminated; NULL for none (-p on the command line)
    struct script_asked *asked; // what the file asks for is added; NULL: not wanted
    const char *tests_of; // the file holds tests of the job in this file, and no job. NULL: a job
    const struct language *language; // the words and aggregate functions that the file may use
    // Sets the row types of materialized views (view_row_types_find). NULL leaves them unknown.
    void (*type_views)(struct plan *p);
    struct catalog *catalog;         // the registry; NULL: subjects are in the project's files only
    const struct script_earlier *earlier; // subjects keep the schemas of that code; may be NULL
    struct script_editions editions;
    bool *awaits; // is set if the job does not load for want of a subject; may be NULL
    const struct job_permissions *permissions; // the limits that the job must keep; may be NULL
    const struct sink_catalog *sinks; // the sinks that the job may name; NULL: any name is accepted
    // The jobs that have shards, and the shard to load if the job is one of them.
    const struct shard_setting *shards;
    size_t n_shards;
    int shard_index;
    int shard_count; // overrides `shards`, whatever the job's name; 0: not given
    // Whether only the operators and their settings are wanted. No subject is looked up, and the
    // plan is not finished, so it cannot run.
    bool outline;
    // With `outline`: plan.code also gets the .proto files, and the subjects that can be found.
    bool gathers_schemas;
    // Whether `code` has come from a client. No file is read for it, whatever its paths say, and
    // the registry's subjects take precedence over its own.
    bool is_untrusted;
};

// Runs the file in a fresh sandbox and finishes the plan. The plan owns the Lua state through
// plan.owner: its functions run on whichever one thread runs the job. Errors: LEAT_ELOAD
// ("jobs/a.lua:3: ..."), LEAT_EBUDGET (time, memory), LEAT_ENOTFOUND or LEAT_EIO (the file).
int script_load(struct plan **out, const struct script_options *o, struct err *e) LEAT_CHECKED;
// The text from which script_load made the plan.
struct bytes script_source(const struct plan *p);

// Returns a hash of a plan's `code` that is never 0. It covers the sources and parameters, and
// optionally the schemas, but not the paths, which differ between machines.
uint64_t script_code_digest(struct bytes code, bool with_schemas);
// Returns the path of the job file from which the code was loaded, or BYTES_NULL.
struct bytes script_code_file(struct bytes code);
// Returns the message with which the code reads the topic's keys or values from a .proto file, or
// NULL if it does not.
const struct schema *script_code_proto(struct bytes code, struct bytes topic, bool is_key,
                                       struct arena *a);

// Returns the size of the plan's Lua heap. Call it on the thread that runs the plan's functions.
size_t script_heap_bytes(const struct plan *p);

#endif
