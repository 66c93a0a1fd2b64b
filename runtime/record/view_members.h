// SPDX-License-Identifier: Apache-2.0
//
// A view for a reader that goes over all members of a JSON record and converts some of them.
#ifndef LEAT_RECORD_VIEW_MEMBERS_H
#define LEAT_RECORD_VIEW_MEMBERS_H

#include "runtime/record/view.h"

// Like view_scan for JSON that is not null. If it is an object, the same scan fills v->members.
int view_scan_members(struct view *v, const struct fieldplan *plan, struct bytes raw,
                      struct arena *a, struct err *e) LEAT_CHECKED;
// Makes `members` the record, in which member i is new or has another value. `members` is
// v->members or a longer copy of it, and has no name twice. The original bytes stay as they are.
void view_member_changed(struct view *v, const struct value_object *members, size_t i);

#endif
