// SPDX-License-Identifier: Apache-2.0
//
// State and helpers shared by the subcommands of `leat schema`, whose table is in cmd_schema.c.
#ifndef LEAT_CLI_SCHEMA_CMD_SCHEMA_H
#define LEAT_CLI_SCHEMA_CMD_SCHEMA_H

#include "runtime/registry/rest_client.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/api_client.h"

#define SCHEMA_RUN_DIR "schemas" // the project's schemas, relative to the current directory

struct schema_run {
    const struct args *args;
    const char *const *operands; // the arguments after the subcommand
    size_t n_operands;
    struct api_client api; // the HTTP client; its arena owns all memory of a subcommand
    struct registry_endpoint endpoint;
    struct rest_client client; // unusable until schema_run_connect has succeeded
    struct catalog files;      // the local schema files, used if no registry is configured
    struct buf json;           // the subcommand's result, which --json prints
    bool refused;              // a schema was refused, so the exit code is EXIT_DECIDE
    struct err no_imports;     // why the imports of a .proto file could not be read from disk
};

// Finds the schema registry and sets up s->client, once. Fails as registry_endpoint_open does.
int schema_run_connect(struct schema_run *s, struct err *e) LEAT_CHECKED;
// Returns whether the output is for people (no --json or --format), so that it may include notes.
bool schema_run_is_text(const struct schema_run *s);
struct value schema_run_result(struct schema_run *s);
// Prints the given fields of s->json, a list of subjects, as a table. Does nothing with --json.
void schema_run_print_rows(struct schema_run *s, const char *const *columns);
// Splits "SUBJECT@VERSION". If no number or "latest" follows the last "@", the whole word is the
// subject and the version is 0.
int schema_run_split(struct schema_run *s, const char *word, const char **subject, int32_t *version,
                     struct err *e) LEAT_CHECKED;
// Fetches the schema named by "SUBJECT" or "SUBJECT@VERSION".
int schema_run_fetch(struct schema_run *s, const char *word, const char **subject,
                     struct rest_client_schema *out, struct err *e) LEAT_CHECKED;

// Returns the extension of a kind's files, such as ".avsc".
static inline const char *schema_run_extension(enum schema_kind kind)
{
    return kind == SCHEMA_AVRO ? ".avsc" : kind == SCHEMA_JSON ? ".json" : ".proto";
}

// Reads the imports of a .proto file into `draft`, if all of them are on disk (proto_references.c).
void schema_run_find_imports(struct schema_run *s, const char *file,
                             struct rest_client_schema *draft);
// Gives `draft` a reference for each import. With `registers`, registers those that are new.
// `subject` may be NULL.
int schema_run_refer_to_imports(struct schema_run *s, const char *subject, bool registers,
                                struct rest_client_schema *draft, struct err *e) LEAT_CHECKED;

// Subcommands that read a schema from a file (cmd_schema_check.c).
int schema_run_check(struct schema_run *s, struct err *e) LEAT_CHECKED;
int schema_run_register(struct schema_run *s, struct err *e) LEAT_CHECKED;
int schema_run_diff(struct schema_run *s, struct err *e) LEAT_CHECKED;
int schema_run_pull(struct schema_run *s, struct err *e) LEAT_CHECKED;
int schema_run_import(struct schema_run *s, struct err *e) LEAT_CHECKED;

#endif
