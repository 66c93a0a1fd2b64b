// SPDX-License-Identifier: Apache-2.0
//
// Internals of `leat dlq`: selects records of a job's dead-letter queue by the command's options,
// prints them, and retries, edits or skips them.
#ifndef LEAT_CLI_DLQ_DLQ_H
#define LEAT_CLI_DLQ_DLQ_H

#include "runtime/cli/job/job_client.h"
#include "runtime/jobs/dlq/dlq.h"

struct dlq {
    struct args *args;
    struct arena arena;
    const char *job;
    struct job_client client;
    struct parked_set all;
    size_t ids_end;        // positional arguments [2, ids_end) are ids
    bool has_failed_again; // a retried record has failed or is overtaken
    int64_t now;
    // Beside a standby, `list`, `causes`, `retry` and `skip` mostly follow the HTTP API: they print
    // its columns and times, and an action accepts the ids of resolved records.
    bool follows_api;
    int64_t *gone; // with follows_api, the given ids whose records have been reprocessed
    size_t n_gone;
};

// --- dlq_select_records.c ---

// When a verb follows the HTTP API beside a standby.
enum dlq_api_use { DLQ_API_NEVER, DLQ_API_WITHOUT_IDS, DLQ_API_ALSO_BY_ID };

// Loads the dead-letter queue of the job (positional argument 1), and selects records by id
// (arguments 2 to ids_end, and --id) or by the filter options. By default it selects all failed
// records, but not those that they block. Call dlq_free even after a failure.
int dlq_load(struct dlq *d, struct args *a, size_t ids_end, enum dlq_api_use use,
             struct err *e) LEAT_CHECKED;
// Returns the shard of an id that is given as a plain number, or PARKED_NO_SHARD.
int dlq_default_shard(const struct dlq *d);
void dlq_free(struct dlq *d);
// Returns the first of the NULL-terminated `options` that is given with two different values, or
// NULL. Only the last value would count, so an action would silently miss intended records.
const char *dlq_given_twice(const struct args *a, const char *const *options);
bool dlq_by_id(const struct dlq *d);
bool dlq_has_filter(const struct dlq *d); // whether record ids or a filter option are given
// Returns LEAT_EUSAGE unless the command line selects records by id, by a filter or with --all.
int dlq_require_selection(const struct dlq *d, struct err *e) LEAT_CHECKED;

// --- dlq_print.c ---

// Tests whether --format asks for a table with the columns of the HTTP API.
bool dlq_prints_api_table(const struct dlq *d);
void dlq_print_list(struct dlq *d);
void dlq_print_causes(struct dlq *d);
void dlq_print_one(struct dlq *d, const struct parked_record *r);
// Appends the record's position and its key, if it has one: "rides/0@7, key e".
void dlq_append_position_and_key(struct dlq *d, const struct parked_row *r, struct buf *out);
// Writes a record as JSON. With `in_list`, it has every field of an item of GET /v1/parked.
void dlq_row_json(struct dlq *d, const struct parked_record *r, bool in_list, struct buf *out);

// --- dlq_bulk_action.c ---

enum dlq_action { DLQ_RETRY, DLQ_SKIP, DLQ_EDIT, DLQ_UNDO };

// Retries, skips, edits or restores the selected dead-letter records, and prints the outcomes. With
// --dry-run, only counts the records.
int dlq_apply(struct dlq *d, enum dlq_action action, struct err *e) LEAT_CHECKED;

// --- dlq_edit.c ---

int dlq_edit(struct dlq *d, struct err *e) LEAT_CHECKED;
int dlq_undo(struct dlq *d, struct err *e) LEAT_CHECKED;

#endif
