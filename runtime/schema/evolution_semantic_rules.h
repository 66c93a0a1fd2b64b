// SPDX-License-Identifier: Apache-2.0
//
// Semantic compatibility: detects changes that pass every compatibility mode but alter a field's
// meaning. The rules use only field trees, so they are the same for Avro and JSON Schema.
//
//   logical    a logical type is changed or removed; a decimal may gain precision at its scale
//   unit       a declared unit, currency, timezone or scale is changed or removed
//              Debezium's unit of time changes, which is only reported
//   default    a default changes, and some version does not have the field
//   symbol     an enum loses a symbol, and has a default that old records would be read as
//   required   a field without a default, or a required property, is removed
//
// A field is compared with the newest version that has it. This catches a field that is re-added
// with another unit, and a change that was forced once does not block later versions.
//
// These are only reported too: a changed doc or description, a string that becomes a decimal, and a
// new default of an optional JSON Schema property. Fields are matched by name or alias, also inside
// records, arrays, maps and unions. For an external registry, `leat schema check` applies the rules
// itself to the latest 100 versions, unless the mode is NONE.
#ifndef LEAT_SCHEMA_EVOLUTION_SEMANTIC_RULES_H
#define LEAT_SCHEMA_EVOLUTION_SEMANTIC_RULES_H

#include "runtime/schema/schema.h"

enum meaning_mode { MEANING_REFUSE, MEANING_REPORT, MEANING_OFF };

// Adds a finding for each violated rule: FINDING_REFUSED or FINDING_REPORTED, depending on `mode`.
// Its place is the field's path, which is empty for the schema itself.
void meaning_check(const struct schema *const *newest_first, size_t n, const struct schema *next,
                   enum meaning_mode mode, struct findings *f);

#endif
