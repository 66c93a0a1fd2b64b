// SPDX-License-Identifier: Apache-2.0
//
// One running test: the job under test, and what its words share.
#ifndef LEAT_SCRIPTS_TESTKIT_TESTING_H
#define LEAT_SCRIPTS_TESTKIT_TESTING_H

#include "scripts/host/script_host.h"
#include "scripts/test.h"
#include "runtime/testkit/acts.h"
#include "runtime/testkit/simulated_receiver.h"

struct testing {
    struct driver *driver;
    const struct script_test_options *options;
    const struct plan *plan; // the job under test, which has a Lua state of its own
    struct plan_list *plans; // the plans that the test has loaded
    struct arena arena;      // holds values and messages until the test ends
    struct acts acts;        // what the test has done so far; the bytes are in the arena
    bool batching;           // whether the function of a t:batch is running
    bool stopped;            // the job has stopped; t:stopped has not asked yet
    char why[ERR_TEXT_MAX];  // the reason why the job has stopped
    const char *failure;     // the message of the test's first failure, or NULL
    const char *warning;     // the first t:query that fails in a later edition, or NULL
    struct buf checked;      // the hashes of the parked records that the test has looked at
    const char *view_errors; // the view errors that the test has last looked at, or NULL
    struct response_script responses; // those of t:respond; the bytes are in the arena
};

// Makes the metatable of `t` and keeps it at KEY_TEST_META (trial_words.c).
void test_words_open(lua_State *L);
void test_words_push(lua_State *L, struct testing *t); // pushes `t`

// The test that `t` stands for, which is the first argument of every word.
struct testing *test_of(lua_State *L);
// Fails the test with the message "FILE:LINE: what: difference".
_Noreturn void test_fails(lua_State *L, struct testing *t, const char *what,
                          const char *difference);
// Fails the test if the job has stopped and t:stopped has not asked about that.
void test_runs(lua_State *L, struct testing *t);
void test_not_in_batch(lua_State *L, const struct testing *t, const char *word);
// test_note records an act, and test_perform also does it. If the job stops, the next word fails.
void test_note(lua_State *L, struct testing *t, struct act *a);
void test_perform(lua_State *L, struct testing *t, struct act *a);
// Refuses options at i that are not among those known.
void test_options(lua_State *L, int i, const char *word, const char *const *known, size_t n);
// Whether the Lua pattern is found in the text.
bool test_finds(lua_State *L, const char *word, const char *wanted, const char *text);
// Keeps the plan until the test ends (trial.c).
void test_keep_plan(struct testing *t, struct plan *p);
int test_upgrade(lua_State *L); // trial_upgrade.c
int test_switch(lua_State *L);  // trial_switch.c
int test_rollback(lua_State *L);
// Pushes a table with the fields `pending` and `stale_outputs`.
void test_push_details(lua_State *L, const struct driver_objections *o);
int test_deploy(lua_State *L);          // trial_deploy.c
int test_undo_deployment(lua_State *L); // t:rollback, for a job with automatic versions
// Describes parked records, view errors and the first timer or window that waits for the watermark,
// with a line break before each (trial_hint.c).
const char *test_hint(struct testing *t);
// Like test_fails, for an expectation that differs: adds that timer or window.
_Noreturn void test_differs(lua_State *L, struct testing *t, const char *what,
                            const char *difference);
// Notes that the test has looked at the records that are parked now.
void test_parked_checked(struct testing *t);
// Describes the parked records that the test has not looked at.
const char *test_parked_unchecked(struct testing *t);

// --- trial_expect.c ---

extern const luaL_Reg test_expectations[];
// Like test_of, for an assertion. Variations of the test are compared at this place.
struct testing *test_observes(lua_State *L);
// Converts the list of expected values at index i.
void test_take_list(lua_State *L, struct testing *t, int i, const char *word, struct value *out);

// --- trial_query_names.c: an unknown name fails the test, or sets t->warning ---

// Sets t->warning to "FILE:LINE: what: why", unless it is set.
void test_warn(lua_State *L, struct testing *t, const char *what, const char *why);
void test_check_params(lua_State *L, struct testing *t, const struct plan_query *q,
                       const struct value *given);
// `got` has the rows of test_run_query.
void test_check_columns(lua_State *L, struct testing *t, const struct plan_query *q,
                        const struct value *want, const struct value *got);

// --- trial_view_errors.c ---

// Lists the errors of materialized views, with a line break before each; empty for none.
const char *test_view_errors_text(struct testing *t);
int test_view_errors(lua_State *L);

// --- trial_http.c ---

int test_respond(lua_State *L);
int test_requests(lua_State *L);

// --- trial_postgres.c ---

int test_written(lua_State *L);

// --- test_schemas.c: each returns false if there is no subject, or the value does not fit ---

bool test_frames(struct testing *t, const struct plan_schema *s, const struct value *v,
                 struct bytes *out);
// Puts a scalar key into a Protobuf key message that has one field. Returns other keys unchanged.
struct value test_key_message(struct testing *t, const struct plan_schema *s, struct value key);
// Converts a Protobuf message of the source, which may be NULL, to the JSON that a user would give
// to `leat dlq edit`. Returns any other value unchanged.
struct bytes test_as_edit(struct testing *t, const struct plan_node *source, struct bytes value);
bool test_unframes(struct testing *t, const struct plan_schema *s, struct bytes raw,
                   struct value *out);
// Reads a value or a key that the job has published to the topic.
bool test_unframes_output(struct testing *t, const char *topic, bool is_key, struct bytes raw,
                          struct value *out);

// --- trial_match.c ---

// Whether `got` is what is `want`ed: objects may have more fields, a list inside may be longer.
bool test_matches(struct testing *t, const struct value *want, const struct value *got);
// Whether a published record matches. A `want` that is null, or whose $value is null, matches only
// a deletion.
bool test_record_matches(struct testing *t, const struct value *want, const struct value *got);
// Whether a row has exactly the wanted columns. A column that is null may be left out of `want`.
bool test_row_equals(struct testing *t, const struct value *want, const struct value *got);

// --- trial_diff.c ---

typedef bool test_matcher(struct testing *t, const struct value *want, const struct value *got);

// Compares two lists in order; NULL when they agree, else the difference for a person.
const char *test_diff(struct testing *t, const struct value *want, const struct value *got,
                      test_matcher *matches);

// --- trial_shards.c ---

// Loads the other shards of the plan `first`, which `o` has loaded, until the test ends. *out is as
// driver_config.shards.
int test_load_shards(struct testing *t, const struct script_options *o, const struct plan *first,
                     const struct plan *const **out, struct err *e) LEAT_CHECKED;
// Returns driver_union, or fails the test.
struct store *test_store(lua_State *L, struct testing *t);
struct test_rows {
    struct value rows;
    const char *next; // the cursor of the next page, or NULL
};

// Runs a named query as a server does, over all shards that it concerns.
int test_run_query(lua_State *L, struct testing *t, const struct plan_query *q,
                   const struct value *given, struct test_rows *out, struct err *e) LEAT_CHECKED;
// Returns the option `claims` of the table at a stack index, or MISSING.
struct value test_claims(lua_State *L, struct testing *t, int options, const char *word);
// Adds the parameters that an end user's claims fill to `given`, as a server does.
int test_add_claims(struct testing *t, const struct plan_query *q, const struct value *claims,
                    struct value *given, struct err *e) LEAT_CHECKED;
// Runs its SQL as t:rows does. Returns false if that fails, or is not allowed for the query.
bool test_run_stored_query(lua_State *L, struct testing *t, const struct plan_query *q,
                           const struct value *given, struct value *rows);
// For a job with shards, reorders the list `got` to follow `want` as far as it can. Items with the
// same number in `sequences`, which may be NULL, keep their order.
struct value test_interleave(struct testing *t, const struct value *want, const struct value *got,
                             const int *sequences, test_matcher *matches);

#endif
