// SPDX-License-Identifier: Apache-2.0
//
// Language editions, as in Rust: a rule that would change a right result applies only to the jobs
// of the edition that introduced it, and of later ones. Code asks for a rule with plan_follows, and
// never compares editions. No header includes this one, so a new rule recompiles few files.
#ifndef LEAT_PLAN_EDITIONS_EDITIONS_H
#define LEAT_PLAN_EDITIONS_EDITIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "runtime/plan/editions/edition_numbers.h"

struct diagnostic;
struct plan;
struct plan_node;

enum language_rule {
    RULE_TIME_NOTATION,
    RULE_NULLS,
    RULE_EXPIRY_DELETIONS,
    RULE_EXACT_TIME_KEYS,
    RULE_MONEY_AMOUNTS,
    RULE_ROW_HOLDS,
    RULE_FREE_CONSTANT_KEYS,
    RULE_EVENT_TYPES,
    RULE_STRING_ARITHMETIC,
    RULE_SET_TOMBSTONES,
    RULE_TEXT_AS_BYTES,
    RULE_DECLARED_UNITS,
    RULE_CAPTURED_DECIMALS,
    RULE_BINARY_KEYS,
    RULE_CHANGE_TIMES,
    RULE_COMPLETE_RESULTS,
    RULE_NESTED_JSON,
    RULE_RESULT_TYPES,
    RULE_COMPUTED_AFFINITY,
    RULE_UNIQUE_CONFLICTS,
    RULE_HTTP_BODIES,
    RULE_SINK_CHANGES,
    RULE_SINK_ERRORS,
    RULE_OUTPUT_CORRECTIONS,
    RULE_CHANGE_CHECKS,
    RULE_CAPTURED_KEYS,
    RULE_UNPACKED_ANY,
    RULE_EXACT_TARGETS,
    RULE_PLAIN_SPELLINGS,
    RULE_STEADY_EXPIRY,
    RULE_COPIED_NULLS,
    RULE_REQUIRED_DEFAULTS,
    RULE_DATE_EQUALITY,
    RULE_CLOCKLESS_VIEWS,
    RULE_QUOTED_LONE_NULLS,
    RULE_SERVED_TEST_QUERIES,
    RULE_STRICT_WARNINGS,
    RULE_FAILED_REQUESTS,
    RULE_SKIPPED_EXPIRY,
    RULE_SERVICE_HEALTH,
    RULE_FILELESS_JOBS,
    RULE_LOST_STATE,
    RULE_CHECKED_RESULTS,
    RULE_CHECKED_LATENESS,
    RULE_SCHEMA_LOCKS,
    RULE_RESTORED_CODE,
    RULE_RETRY_EXIT_CODE,
    RULE_TIMEOUT_STATUS,
    RULE_CAPTURED_TIMES,
    RULE_AUTOMATIC_VERSIONS,
    RULE_EXACT_STORED_VIEWS,
    RULE_TYPED_COLUMNS,
    RULE_WHOLE_LISTS,
    EDITION_RULES
};

// A set of rules is a uint64_t. No set or number of a rule is stored or transmitted.
#define RULE_BIT(rule) (UINT64_C(1) << (unsigned)(rule))
_Static_assert(EDITION_RULES <= 64, "a set of rules needs more bits");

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
