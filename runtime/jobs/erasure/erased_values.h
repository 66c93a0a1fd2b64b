// SPDX-License-Identifier: Apache-2.0
//
// The values that a purge looks for: multi-pattern search by hashes, as in Rabin-Karp. The set has
// only digests. Those of the values that stay in the job are its findings. purge_records stores
// them, so that the next purge can search again, and drops each one when its value is gone: a
// hash confirms a guess. So a value is found even after its row has changed, or its delivery has
// become a dead letter.
//
// A value is distinct if it has at least 16 bytes, or 6 bytes with a digit or an @; a number needs
// 8 digits. No event that stays may have it in a `personal` field either (shared_values.c), except
// an event of another kind of entity that has or names the erased id, such as an order. The key of
// an object in a personal field counts as a value if it has an @ after its start, or 9 digits in a
// row.
#ifndef LEAT_JOBS_ERASURE_ERASED_VALUES_H
#define LEAT_JOBS_ERASURE_ERASED_VALUES_H

#include "runtime/base/buf.h"

// Shorter values would match by chance, so only erased_values_match_tied looks for them.
enum { ERASED_TEXT_MIN = 6, ERASED_NUMBER_MIN = 8 };

struct erased_values;

// A value is ambiguous if it does not identify a person: someone else has it too, or it is only a
// few letters, as a name or a city is. Only distinct values become findings, since namesakes would
// keep an alarm, and a hash, alive for ever. Other matches are reported once.
enum match { MATCH_NONE, MATCH_AMBIGUOUS, MATCH_DISTINCT };

// A cell of a table or of a history that depends on an erased field, whatever it contains.
struct erased_cell {
    const char *table, *column; // their names in SQLite
    struct bytes key;   // `quote(a) || ',' || quote(b)` of the primary key, without `valid_from`
    struct bytes value; // `quote(column)`
};

struct erased_values *erased_values_new(void);
void erased_values_free(struct erased_values *v);
// Adds each string and number in a JSON value, and keys that are addresses or long numbers.
// It is a redacted_cb, whose argument is the set.
void erased_values_add(void *values, struct bytes json);
// Likewise gets someone else's values. Matches of those, or within those, become ambiguous.
void erased_values_share(void *values, struct bytes json);
// Makes this purge and later ones report the cell's row for as long as the cell is unchanged.
void erased_values_add_cell(struct erased_values *v, const struct erased_cell *c);
// Likewise for one of the job's own tables, until a new version computes that again. A cell that a
// full set leaves out counts in the result of erased_values_save.
void erased_values_add_row_cell(struct erased_values *v, const struct erased_cell *c);
// Returns the bytes of memory that the values take, which is 0 for an empty set.
size_t erased_values_size(const struct erased_values *v);
int64_t erased_values_too_short(const struct erased_values *v);

// Tests whether `data` contains a value, also with JSON or URL escapes, or in another ASCII case.
bool erased_values_match(struct erased_values *v, struct bytes data);
enum match erased_values_grade(struct erased_values *v, struct bytes data);
// For data that is tied to an erased entity: also matches short strings, as exact whole words.
bool erased_values_match_tied(struct erased_values *v, struct bytes data);

// --- findings ---

// These two test data that stays in the job, and make each match a finding.
bool erased_values_find(struct erased_values *v, struct bytes data);
bool erased_values_find_cell(struct erased_values *v, const struct erased_cell *c);
bool erased_values_has_cells(const struct erased_values *v, const char *table, const char *column);
// Appends the findings until `out` has `bytes_max`. Returns how many did not fit.
int64_t erased_values_save(const struct erased_values *v, size_t bytes_max, struct buf *out);
// Adds saved findings as values to look for. Returns false if they are malformed.
bool erased_values_load(struct erased_values *v, struct bytes saved);
// Tests whether any of those is a value, and not a cell.
bool erased_values_has_loaded(const struct erased_values *v);

#endif
