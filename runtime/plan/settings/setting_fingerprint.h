// SPDX-License-Identifier: Apache-2.0
//
// Encodes settings as fingerprint input. The hashes are stored in users' job databases, so the
// encoding of an existing setting must never change. Expressions and functions are excluded:
// plan_fingerprint.c appends them afterwards.
#ifndef LEAT_PLAN_SETTING_FINGERPRINT_H
#define LEAT_PLAN_SETTING_FINGERPRINT_H

#include "runtime/plan/operator_setting.h"

// Appends the node's settings, then the output of its operator's `fingerprint` hook.
void fingerprint_node(const struct plan *p, const struct plan_node *n, struct buf *out);
void fingerprint_aggregates(const struct plan *p, const struct plan_aggregate *a, int n,
                            struct buf *out);
void fingerprint_value(struct buf *b, const struct value *v);
void fingerprint_names(struct buf *b, const struct plan_field *f, int n);

#endif
