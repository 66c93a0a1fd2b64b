// SPDX-License-Identifier: Apache-2.0
//
// Merges a user's edit of a parked record with the original. The user edits JSON, which shows
// neither which strings are bytes nor the unknown fields of a Protobuf message.
#ifndef LEAT_ENGINE_DLQ_EDITED_VALUE_H
#define LEAT_ENGINE_DLQ_EDITED_VALUE_H

#include "runtime/record/value.h"

// Replaces the unchanged parts of `edited` by those of `original`, and gives changed objects their
// hidden fields (cleared_fields.h). Logs a warning for `job` if a hidden field has no sure place.
void edited_value_restore(struct value *edited, const struct value *original, const char *job,
                          struct arena *a);

#endif
