// SPDX-License-Identifier: Apache-2.0
//
// The stamp of a job with automatic versions: the items that a server adds to a plan's `code` when
// it decides how to deploy it. They travel wherever the code does, so restarts, replicas and
// backups agree on them. The digests of code ignore them.
//
//   kind       content
//   "version"  the number and the method, as in "3 carry"
//   "ids"      plan.inherited_ids
//   "accepted" only after a question before a build: the objections that it has covered, as
//              codes between spaces
//   "earlier"  the stamped code that this deployment has replaced, for `leat rollback`
#ifndef LEAT_SCRIPTS_CODE_ITEMS_H
#define LEAT_SCRIPTS_CODE_ITEMS_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

#define CODE_VERSION "version"
#define CODE_IDS "ids"
#define CODE_ACCEPTED "accepted"
#define CODE_EARLIER "earlier"

// Returns the content of the first item of that kind, or BYTES_NULL.
struct bytes script_code_item(struct bytes code, const char *kind);
// Appends the code, with `content` as its only item of that kind. Empty content removes the item.
void script_code_with_item(struct bytes code, const char *kind, struct bytes content,
                           struct buf *out);
// Appends either the items of the stamp, or all others.
void script_code_select(struct bytes code, bool stamp, struct buf *out);

// Reads the item "version", and leaves the outputs alone without one. Returns false if it is
// malformed.
bool script_code_version(struct bytes code, int *version, enum deployment_method *method);
// Appends the code with that item.
void script_code_with_version(struct bytes code, int version, enum deployment_method method,
                              struct buf *out);
const char *deployment_method_name(enum deployment_method method);

#endif
