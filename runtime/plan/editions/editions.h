// SPDX-License-Identifier: Apache-2.0
//
// Language editions, as in Rust: a rule that would change a right result applies only to the jobs
// of the edition that introduced it, and of later ones. Code asks for a rule with plan_follows, and
// never compares editions. No header includes this one, so a new rule recompiles few files.
#ifndef LEAT_PLAN_EDITIONS_EDITIONS_H
#define LEAT_PLAN_EDITIONS_EDITIONS_H

#include <stdint.h>

#include "runtime/plan/editions/edition_numbers.h"

struct diagnostic;
struct plan;
struct plan_node;

// docs/reference/editions.md is generated from edition_rules and the comments here.
enum language_rule {
    RULE_TIME_NOTATION,
    // Rule `nulls`: This concerns a nil from `:select`, `:set`, `:lag`, `top`, `copy`, `ctx.state`
    // or an outer join.
    RULE_NULLS,
    RULE_EXPIRY_DELETIONS,
    // Rule `exact-time-keys`: Use `time(6)` for such keys.
    RULE_EXACT_TIME_KEYS,
    RULE_MONEY_AMOUNTS,
    // Rule `row-holds`: A job with entities or deadlines has this rule in every edition.
    RULE_ROW_HOLDS,
    // Rule `free-constant-keys`: The row of a counter is such a key.
    RULE_FREE_CONSTANT_KEYS,
    // Rule `event-types`: This also concerns bytes. A job that has events already must declare
    // them.
    RULE_EVENT_TYPES,
    // Rule `string-arithmetic`: `"0.10" + "0.20"` now parks its record; use `dec` or `tonumber`.
    // `leat plan` cannot point out these places.
    RULE_STRING_ARITHMETIC,
    // Rule `set-tombstones`: This concerns streams that are no changelog. `:select` still builds a
    // record. Only the readers of an outbox get the warning.
    RULE_SET_TOMBSTONES,
    RULE_TEXT_AS_BYTES,
    // Rule `declared-units`: A value that gets such a type through another table counts too.
    RULE_DECLARED_UNITS,
    // Rule `captured-decimals`: As strings, `"7.50"` is above `"19.90"`. A job that computes with
    // captured columns and keeps state needs a new version to change its edition. Use `--from-now`
    // only if none of the columns has these types.
    RULE_CAPTURED_DECIMALS,
    // Rule `binary-keys`: The other words are `blob`, `BLOB`, `pack`, `require`, `avro`, `protobuf`
    // and the name of a `.proto` file, even in a comment. `tostring(x)` gives a string.
    RULE_BINARY_KEYS,
    // Rule `change-times`: A change can then be late for a window.
    RULE_CHANGE_TIMES,
    // Rule `complete-results`: A query with `page` or `rows = "all"` was not cut. A cut result had
    // status 200, and `leat check` names the queries that could have more rows. With the rule, an
    // unknown parameter or column in `t:query` fails the test instead of giving a warning.
    RULE_COMPLETE_RESULTS,
    // Rule `nested-json`: Without the rule, `json(x)` nests it. JSON from a subquery is affected
    // too.
    RULE_NESTED_JSON,
    // Rule `result-types`: `exists` counts as a comparison. A decimal without a fixed scale, such
    // as `floor(price)`, becomes a number everywhere, and a view's column from `replace` has the
    // type `text` instead of `any`. The columns of views change their types accordingly, also in
    // mirrors.
    RULE_RESULT_TYPES,
    // Rule `computed-affinity`: They were equal in a materialized view, but not in a plain view, a
    // subquery or a merge. With the rule, a merge also keeps a `collate` from `sql`.
    RULE_COMPUTED_AFFINITY,
    // Rule `unique-conflicts`: Without the rule, a command that fails in a projection can also
    // advance event time.
    RULE_UNIQUE_CONFLICTS,
    // Rule `http-bodies`: The wrapper is `{"text": ...}` or `{"bytes": ...}`. Without the rule,
    // only a sink that has `sink-changes` gets `Leat-Key`, for rows and deletions.
    RULE_HTTP_BODIES,
    // Rule `sink-changes`: Without the rule, a deletion takes no header from its old row, and is
    // parked if `id` has no value. With `changelog()`, `deletions` or `operation_column`, a sink
    // has the rule in every edition, except that `key` only orders the rows.
    RULE_SINK_CHANGES,
    // Rule `sink-errors`: An edit builds the request again, a batch that gets a status in `accept`
    // is halved, and only a limit that the job sets applies.
    RULE_SINK_ERRORS,
    // Rule `output-corrections`: A job that uses `changelog()`, `deletions` or `operation_column`
    // has the rule in every edition.
    RULE_OUTPUT_CORRECTIONS,
    RULE_CHANGE_CHECKS,
    // Rule `captured-keys`: Without the rule, each row is deleted and arrives under its new key.
    RULE_CAPTURED_KEYS,
    // Rule `unpacked-any`: An invalid payload parks the record.
    RULE_UNPACKED_ANY,
    // Rule `exact-targets`: Without the rule, a mirrored row that a trigger rewrites or keeps is
    // reported as drift, an append to an unlogged table or a foreign partition gets a warning, a
    // forbidden deletion of a resync stalls the sink, and a row without a partition is parked at
    // once instead of after a minute.
    RULE_EXACT_TARGETS,
    // Rule `plain-spellings`: `1,50` is another example. Without the rule the sink logs a warning,
    // and parks only `now`, `today`, `tomorrow` and `yesterday`.
    RULE_PLAIN_SPELLINGS,
    // Rule `steady-expiry`: Each record adds four. The same rows expire, so `leat plan` does not
    // mention the rule.
    RULE_STEADY_EXPIRY,
    // Rule `copied-nulls`: An example is `{ phone = v.phone }`. A computed nil in `copy(v)` counts
    // too.
    RULE_COPIED_NULLS,
    // Rule `required-defaults`: The default must be a literal. A missing side of a join counts as a
    // computed nil.
    RULE_REQUIRED_DEFAULTS,
    RULE_DATE_EQUALITY,
    // Rule `clockless-views`: The string `'localtime'` counts too.
    RULE_CLOCKLESS_VIEWS,
    RULE_QUOTED_LONE_NULLS,
    // Rule `served-test-queries`: An example is 1250 for 12.50, which passes with a warning.
    RULE_SERVED_TEST_QUERIES,
    RULE_STRICT_WARNINGS,
    // Rule `failed-requests`: This concerns a command that was sent over HTTP.
    RULE_FAILED_REQUESTS,
    // Rule `skipped-expiry`: That happens after 30 days.
    RULE_SKIPPED_EXPIRY,
    // Rule `service-health`: The checks are `/healthz/jobs` and `leat status --check`.
    RULE_SERVICE_HEALTH,
    // Rule `fileless-jobs`: Code from `leat deploy` never needs a file. With the rule, removing the
    // file does not stop the job: use `leat retire`.
    RULE_FILELESS_JOBS,
    // Rule `lost-state`: Without the rule, only past commands for topics named `*.commands` are not
    // published again. With it, the job of a cluster waits for `leat outbox accept`.
    RULE_LOST_STATE,
    RULE_CHECKED_RESULTS,
    // Rule `checked-lateness`: It is then also a health problem, and makes the recovery of a lost
    // database doubtful.
    RULE_CHECKED_LATENESS,
    // Rule `schema-locks`: These are the classes `decode`, `schema` and `number`. `park = "key"`
    // gives the rule to any edition.
    RULE_SCHEMA_LOCKS,
    RULE_RESTORED_CODE,
    RULE_RETRY_EXIT_CODE,
    // Rule `timeout-status`: The code is `timeout` in both cases.
    RULE_TIMEOUT_STATUS,
    // Rule `captured-times`: As strings, `10:00:00Z` is above `10:00:00.5Z`. Of a time, `text(at)`
    // gives milliseconds. A job that computes with captured columns and keeps state needs a new
    // version to change its edition. Use `--from-now` only if none of the columns has these types.
    RULE_CAPTURED_TIMES,
    // Rule `automatic-versions`: Without the rule, a change that needs a rebuild is refused until
    // `version` is raised. With it, `leat deploy` and `leat reload` wait for the outcome.
    RULE_AUTOMATIC_VERSIONS,
    // Rule `exact-stored-views`: A view stays if only a decimal overflow would differ.
    RULE_EXACT_STORED_VIEWS,
    // Rule `typed-columns`: SQLAlchemy and DuckDB misread `ANY`. With the rule, a declared table
    // with such a column reports a sum that overflows as a failed `CHECK`.
    RULE_TYPED_COLUMNS,
    // Rule `whole-lists`: An example is `:by { "a", x = "b" }`, which earlier editions report as
    // `list-entry-ignored`.
    RULE_WHOLE_LISTS,
    // Rule `constant-times`: Examples are `time(2026)` and `time(202603)`. Write
    // `time'2026-01-01'` instead. This concerns expressions, and not calls in Lua.
    RULE_CONSTANT_TIMES,
    // Rule `server-paths`: Without the rule, a query that hides a route is reported as
    // `paths-overlap`.
    RULE_SERVER_PATHS,
    // Rule `computed-modifiers`: `days || ' days'` is accepted. For a column that has a whole
    // modifier, write `'' || period`. A named query is reported as `sql-rejected`.
    RULE_COMPUTED_MODIFIERS,
    EDITION_RULES
};

// A set of rules is a uint64_t. No set or number of a rule is stored or transmitted.
#define RULE_BIT(rule) (UINT64_C(1) << (unsigned)(rule))
static_assert(EDITION_RULES <= 64, "a set of rules needs more bits");

struct edition_rule {
    const char *name;
    int since;                  // the first edition with the rule
    const char *without, *with; // what a job does in earlier editions, and from `since` on
    bool prevents_harm;         // the jobs that lack the rule get a warning
    // Returns the first line of the job that the rule may affect, or 0.
    int (*affected_line)(const struct plan *p, enum language_rule rule);
};

extern const struct edition_rule edition_rules[EDITION_RULES];

bool edition_has(int edition, enum language_rule rule);
bool plan_follows(const struct plan *p, enum language_rule rule);
// Returns whether a switch or rollback to `p` has the rule. It does if either version has it.
bool plan_change_follows(const struct plan *p, int from_edition, enum language_rule rule);
// Returns whether RULE_ROW_HOLDS applies. Entities and deadlines are newer than that rule, and need
// it in every edition.
bool plan_holds_rows(const struct plan *p);
// Returns whether a table's changes() have the time of the input record, and not that of the write.
bool plan_changes_keep_input_time(const struct plan *p, const struct plan_node *changes);
// Returns whether a warning about the plan fails `leat check --strict`.
bool plan_warning_is_strict(const struct plan *p, const struct diagnostic *warning);
// Returns the first line of a finished plan that the rule may affect, or 0.
int plan_rule_line(const struct plan *p, enum language_rule rule);
// Returns the feature level that all processes need in order to run the job as this one does.
int plan_feature_level(const struct plan *p);

#endif
