// SPDX-License-Identifier: Apache-2.0
//
// Dead letters: records that failed for good, published for who reads the `dead` topic. Essay in
// dead_letter.c.
#ifndef LEAT_ENGINE_DLQ_DEAD_LETTER_H
#define LEAT_ENGINE_DLQ_DEAD_LETTER_H

#include "runtime/engine/run/run.h"

#define PARKED_MESSAGE_MAX 1024 // bytes of an error's text that a row or a header keeps

// The prefixes of the headers `topic`, `partition` and `offset`: in a letter that is the record at
// that position, and in one that only stems from it.
#define LETTER_ERRORS "__connect.errors."
#define LETTER_SOURCE "leat.source."

// Adds the dead letter of a parked row to the step's outputs, right after its record has failed.
// Does nothing when the job has no dead topic.
int dead_letter_add(struct run *r, const struct parked_row *row, struct err *e) LEAT_CHECKED;

// Cuts at a character's end and replaces what is not UTF-8.
size_t dead_letter_text(const char *in, size_t n, char *out, size_t cap);

#endif
