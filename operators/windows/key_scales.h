// SPDX-License-Identifier: Apache-2.0
//
// A column of type any stores a decimal as its digits, so the row of the group 1.5 may be under
// "1.50". An aggregate over a changelog must find that row, or it would never retract from it. So
// if a key has no row, the other scales that the table's keys have are tried. They are collected by
// one scan, when a key with a decimal first has no row.
#ifndef LEAT_OPERATORS_WINDOWS_KEY_SCALES_H
#define LEAT_OPERATORS_WINDOWS_KEY_SCALES_H

#include "operators/windows/results.h"

// Notes the scales of a key that has a row, or may get one.
void key_scales_note(struct results *r, const struct value *parts);
// Tests whether such a key has had a decimal.
bool key_scales_any(const struct results *r);
// Looks for the key's row under other scales. Returns 1 with its blob in r->arena, or 0.
int key_scales_find(struct results *r, const struct value *parts, struct bytes *blob,
                    struct err *e) LEAT_CHECKED;

#endif
