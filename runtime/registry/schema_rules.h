// SPDX-License-Identifier: Apache-2.0
//
// Finds the rules of a schema (Confluent's `ruleSet`) that change values, such as field encryption.
// leat executes no rules, so it must not read or write records to which such a rule applies. Of a
// rule that only checks values, it warns.
//
// A rule does not count if it is disabled or its onFailure is NONE. A job that has run before
// continues with its earlier schemas, and logs a warning.
#ifndef LEAT_REGISTRY_SCHEMA_RULES_H
#define LEAT_REGISTRY_SCHEMA_RULES_H

#include "runtime/record/value.h"
#include "runtime/schema/schema_lookup_catalog.h"

// Sets the entry's rules and conditions, in the arena. `rule_set` may be VALUE_MISSING.
void schema_rules_find(const struct value *rule_set, struct arena *a, struct catalog_entry *entry);

#endif
