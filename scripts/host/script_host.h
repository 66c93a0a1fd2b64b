// SPDX-License-Identifier: Apache-2.0
//
// A job file and the Lua state it runs in. Shared by the loader, the functions and the tests.
#ifndef LEAT_SCRIPTS_SCRIPT_HOST_H
#define LEAT_SCRIPTS_SCRIPT_HOST_H

#include "runtime/schema/schema_lookup_catalog.h"
#include "scripts/sandbox/host.h"
#include "scripts/script.h"

// A file that the job requires, as it was when it was first read: should the job's file have to
// run again, it is the same job.
struct script_module {
    struct script_module *next;
    const char *name, *path;
    struct bytes source;
};

// The schema that a subject had when the job was loaded.
struct script_subject {
    struct script_subject *next;
    const char *written; // the subject as the job names it
    struct catalog_entry entry;
};

// A .proto file that the job names, with its imports, as they were when the job was loaded.
struct script_proto {
    struct script_proto *next;
    const char *written; // the file as the job names it
    struct catalog_entry entry;
};

struct script {
    struct host host;
    const struct language *language;
    void (*type_views)(struct plan *p); // see script_options.type_views
    struct arena arena; // holds file name, source and parameters, for running the file again
    struct bytes source;
    struct bytes stamp;   // the items that a server has added to the loaded code (code_items.h)
    int64_t time_ms;      // the time limit of one call
    const char *tests_of; // see script_options.tests_of
    bool is_untrusted;    // see script_options.is_untrusted
    bool is_packed;       // it is loaded from script_options.code, so no file is read for it
    int n_functions;
    struct script_module *modules;
    int n_modules;
    struct script_subject *subjects;
    struct script_proto *protos;
};

struct script_test {
    const char *name; // in the script's arena
    int line;
};

// Copies what it needs out of the options and reads the file.
int script_new(struct script **out, const struct script_options *o, struct err *e) LEAT_CHECKED;
// Returns a script that borrows the sources of a loaded one, and has not run yet. Subtracts its
// memory limit from *budget, or returns NULL if that is less.
struct script *script_copy(const struct script *of, int64_t *budget);
void script_free(void *script);
// Runs the file in a fresh state; the description is left at KEY_PLAN.
int script_run_file(struct script *s, struct err *e) LEAT_CHECKED;
// Compiles text, never bytecode, against the job's environment; pushes the function.
void script_load_text(lua_State *L, struct bytes source, const char *file);
// Makes plan.code in the script's arena, and fills a new script from it. In job_code_bundle.c.
struct bytes packed_write(struct script *s, const struct plan *p);
int packed_read(struct script *s, struct bytes code, struct err *e) LEAT_CHECKED;
// The subjects in a plan's code; NULL if it has none, or cannot be read. In job_code_bundle.c.
struct script_subject *packed_subjects(struct bytes code, struct arena *a);
// Binds the plan's subjects and .proto files. LEAT_ELOAD. In schema_subject_lookup.c.
int subjects_find(struct script *s, const struct script_options *o, struct plan *p,
                  struct err *e) LEAT_CHECKED;
// The path of the folder `name` in the folder of the job's file, or with `beside` next to that
// folder. In modules.c.
const char *script_folder(struct script *s, bool beside, const char *name);
// Adds the word require. In modules.c.
void modules_open(lua_State *L);
// Fills the plan from the description at KEY_PLAN. In reader.c.
int plan_read(struct script *s, struct plan *p, struct err *e) LEAT_CHECKED;
// Makes KEY_INVOKE, once the functions' table, the view and ctx are there. Raises. In function.c.
void script_fn_open(lua_State *L);
// A struct fn for function number `index`. In function.c.
struct fn *script_fn_new(struct script *s, int index, int line);
// Gives the functions of a finished plan what depends on their place in it. In function.c.
void script_fn_bind(struct plan *p);
// Appends what the function at i does (describe.c). Overwrites the stack, and may raise.
// `assignments` (may be NULL) gets the struct assignment of all code that the function reaches.
void function_describe(lua_State *L, int i, struct buf *out, struct buf *assignments);
// Replaces the stack by the function at i, an empty table for the objects that a walk has seen, and
// a table that gives the library's functions and tables their names. May raise.
enum { SLOT_SEEN = 2, SLOT_NAMES = 3 };
void function_begin_walk(lua_State *L, int i);
// Returns whether the table at i is a handle of ours: its metatable is protected, and not frozen.
bool function_is_handle(lua_State *L, int i);
// Returns whether the function or table at i is the job's own, and not of the library.
bool function_is_of_job(lua_State *L, int i);
// Analyses function number `index`. The result lives in the arena. In facts/summary.c.
const struct fn_facts *function_facts(struct host *h, int index, struct arena *a);
// Opens the prelude's host table: words and helpers. In words.c.
void words_open(lua_State *L, const struct language *language);
// Pushes the tables of the language as settings.lua reads them. In operator_lua_tables.c.
void language_push(lua_State *L, const struct language *language);

#endif
