// SPDX-License-Identifier: Apache-2.0
//
// Decides how an edit of a job with automatic versions is deployed, and says so in the user's
// words. No I/O. The first row that applies decides:
//
//   the edit                              its input is complete     its input has lost records
//   nothing has been read yet             in place                  in place
//   the user asks for --recompute         recompute everything      the same, after a question
//   it changes no stored result           in place                  in place
//   the user asks for --from-now          from now on               from now on
//   it only adds columns to tables        carry                     in place: old rows get defaults
//   it changes a part, in the same layout carry                     from now on, after a question
//   a rollback removes columns or results carry                     from now on, after a question
//   it changes a part's layout            carry                     carry, after a question
//   it adds a part                        carry                     carry: it gets what remains
//   it removes a part                     carry                     carry, after a question
//
// "Carry" recomputes the parts that the edit reaches, and copies the others. A job with entities
// cannot copy state, so it recomputes everything instead, and each part counts as changed. If one
// part must change from now on, the whole edit does.
//
// A removed column may be a renamed one, so only a rollback or --from-now drops it in place.
//
// No event of the past is published: a new input that feeds such an output is read by a build. That
// is a question if it replaces another input, or is an outbox, whose events nobody has had yet.
#ifndef LEAT_JOBS_DEPLOY_EDIT_VERDICT_H
#define LEAT_JOBS_DEPLOY_EDIT_VERDICT_H

#include "runtime/base/diagnostic.h"
#include "runtime/jobs/deploy/edit_reach.h"

// What the user has asked for.
struct deploy_wish {
    bool recompute, from_now;
    bool is_rollback;    // the new code is the one that the last deployment has replaced
    bool drop;           // the server may delete the data of removed parts without a question
    bool creates_topics; // the server creates topics on first use
};

// A zeroed struct is empty.
struct edit_verdict {
    enum deployment_method method;
    bool has_lost_input;          // lost records have influenced the method or a question
    struct diagnostics questions; // what the user must accept first
    struct buf implied; // the codes of the switch's objections that they cover, each after a space
    struct buf effects; // the effect on each table and output, in lines; the first is a summary
};

// Tests whether edit_verdict_find needs edit_reach_find_losses first.
bool edit_verdict_needs_losses(const struct edit_reach *r, const struct deploy_wish *wish);
// Fails with LEAT_EINVAL if the wish cannot be met.
int edit_verdict_find(struct edit_verdict *out, const struct edit_reach *r,
                      const struct deploy_wish *wish, struct err *e) LEAT_CHECKED;
// Tests whether the method builds another version beside the running one.
bool method_builds(enum deployment_method method);
void edit_verdict_deinit(struct edit_verdict *v);

#endif
