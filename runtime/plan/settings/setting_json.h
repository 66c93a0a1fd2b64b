// SPDX-License-Identifier: Apache-2.0
//
// Writes operator settings as fields of the plan's JSON.
#ifndef LEAT_PLAN_SETTING_JSON_H
#define LEAT_PLAN_SETTING_JSON_H

#include "runtime/plan/operator_setting.h"

void settings_json(const struct plan *p, const struct setting *table, const void *settings,
                   struct buf *out);

void member_hash(struct buf *out, const char *name, uint64_t value);
void constant_json(const struct value *v, struct buf *out);

#endif
