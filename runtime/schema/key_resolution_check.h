// SPDX-License-Identifier: Apache-2.0
//
// Checks that schema resolution has lost no part of a key. A reader drops unknown fields and may
// map unknown enum symbols to a default. Either would merge different keys.
//
// An unknown field that has its default value is accepted, unless an earlier version of the
// subject, even a deleted one that the job has stored, has another default for it. A rebuild, as by
// `leat deploy --recompute`, uses the latest schema, and so processes the parked keys.
#ifndef LEAT_SCHEMA_KEY_RESOLUTION_CHECK_H
#define LEAT_SCHEMA_KEY_RESOLUTION_CHECK_H

#include "runtime/record/value.h"
#include "runtime/schema/schema.h"

// Compares a key decoded with the writer schema to the same key decoded with the reader schema. A
// field that only the writer has must equal its default, or null if it has none. LEAT_ESCHEMA names
// the lost field.
int key_resolution_check(const struct schema *writer, const struct value *written,
                         const struct schema *reader, const struct value *read, struct arena *a,
                         struct err *e) LEAT_CHECKED;

// Tests whether the writer has a field that the reader lacks, and that is exempt at some value.
bool key_has_exempt_field(const struct schema *writer, const struct schema *reader);
// Fails with LEAT_ESCHEMA if an earlier version of the writer exempts such a field at another
// value, since the reader would take both values for one key.
int key_defaults_check(const struct schema *writer, const struct schema *earlier,
                       const struct schema *reader, struct err *e) LEAT_CHECKED;

#endif
