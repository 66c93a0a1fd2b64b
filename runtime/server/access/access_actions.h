// SPDX-License-Identifier: Apache-2.0
//
// Administration of users, ACLs and tokens. Each action takes the body of its /v1 route and writes
// that route's response. A command calls the same action if no server is running.
#ifndef LEAT_SERVER_ACCESS_ACCESS_ACTIONS_H
#define LEAT_SERVER_ACCESS_ACCESS_ACTIONS_H

#include "runtime/broker/access_control.h"
#include "runtime/record/value.h"

#define PASSWORD_BYTES_MAX 1024

struct access_call {
    struct authorizer *authorizer; // the current entries
    // The function that runs an update of these entries in `store`: a broker, meta.db or a file.
    int (*commit)(void *store, const struct access_update *u, struct err *e);
    void *store;
    bool is_serving;                // a server is running, so the authorizer has its settings
    const struct principal *caller; // the caller and the route, for the audit trail of a server
    const char *operation;
    const char *token_change; // the action's value for access_update

    struct bytes name;      // the user or token in the route's path
    struct acl_text filter; // the parameters of access_list_acls
    struct value body;
    struct arena *arena;
    struct buf *out;
};

// An action returns LEAT_EINVAL for an invalid request, and LEAT_ENOTFOUND or LEAT_EEXISTS for its
// name. It changes everything or nothing.
typedef int access_action(struct access_call *c, struct err *e);

int access_list_users(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_add_user(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_set_password(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_remove_user(struct access_call *c, struct err *e) LEAT_CHECKED;

int access_list_acls(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_add_acls(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_remove_acls(struct access_call *c, struct err *e) LEAT_CHECKED;

int access_list_tokens(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_add_token(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_rotate_token(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_end_token_overlap(struct access_call *c, struct err *e) LEAT_CHECKED;
int access_remove_token(struct access_call *c, struct err *e) LEAT_CHECKED;

// --- shared by the actions ---

static inline int access_commit(const struct access_call *c,
                                int (*plan)(void *, struct authorizer *, struct access_changes *,
                                            struct err *),
                                void *arg, struct err *e)
{
    return c->commit(c->store,
                     &(struct access_update){plan, arg, c->caller, AUDIT_VIA_HTTP, c->operation,
                                             c->token_change},
                     e);
}

// Reads a field of the body that is absent or an array of strings. Returns their number.
int access_read_strings(const struct access_call *c, const char *field, struct bytes **out,
                        struct err *e) LEAT_CHECKED;
// Writes an array of ACLs, and then the field `enforced`, which is null without a server.
void access_put_acls(const struct access_call *c, const char *field, const struct acl *acls,
                     size_t n);

#endif
