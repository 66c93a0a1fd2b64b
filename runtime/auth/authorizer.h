// SPDX-License-Identifier: Apache-2.0
//
// The authorizer: the ACLs, SCRAM credentials and token hashes in memory, and the verdicts of
// Kafka's StandardAuthorizer. It does no I/O. The broker fills its authorizer from meta.db
// (broker_authorizer). A server without a broker creates one and fills it from a file of tokens.
//
// A super user may do everything. For others, a matching ACL that denies decides first, then one
// that allows. Without either the verdict is no. State logs need more (state_log_access.h).
//
// Threads: any. Results are copies, and no function waits for a disk.
#ifndef LEAT_AUTH_AUTHORIZER_H
#define LEAT_AUTH_AUTHORIZER_H

#include "runtime/auth/acl.h"
#include "runtime/auth/principal.h"
#include "runtime/auth/scram_credential.h"
#include "runtime/auth/token.h"

#define AUTHORIZER_SECRET_SIZE 32

struct authorizer_config {
    bool enforce_acls;              // false: every verdict is yes
    const char *const *super_users; // principals, such as "User:admin"; copied
    size_t n_super_users;
};

// Creates an empty authorizer that does not enforce ACLs.
struct authorizer *authorizer_new(void);
// Frees an authorizer. `a` may be NULL.
void authorizer_free(struct authorizer *a);
// Applies the server's settings. Call it before any listener accepts connections.
void authorizer_configure(struct authorizer *a, const struct authorizer_config *c);

// Sets the function that says whether replicated entries are up to date. It must not block. Call
// this before any listener accepts connections.
void authorizer_set_freshness_check(struct authorizer *a, bool (*is_current)(void *arg), void *arg);
// Returns whether a refusal may be due to a user, token or ACL that has not arrived yet, so that
// the client should try again. `a` may be NULL.
bool authorizer_may_be_stale(const struct authorizer *a);

// These two take no lock, and cost one atomic load.
bool authorizer_enforces_acls(const struct authorizer *a);
// Returns a number, never 0, that grows with each change of ACLs, credentials or tokens. To cache a
// result, read the generation first, and keep the result while the generation stays the same.
uint64_t authorizer_generation(const struct authorizer *a);

// --- verdicts ---

// Returns whether `p` may perform `operation` on a resource. The cluster is ACL_CLUSTER_NAME.
bool authorizer_allows(struct authorizer *a, const struct principal *p,
                       enum acl_operation operation, enum acl_resource resource, struct bytes name);
// Returns whether `p` may perform `operation` on at least one resource of this type, which need not
// exist (Kafka's authorizeByResourceType).
bool authorizer_allows_any(struct authorizer *a, const struct principal *p,
                           enum acl_operation operation, enum acl_resource resource);
// Returns the value of a field `..._authorized_operations`: bit N is set if the resource type has
// operation N and `p` may perform it.
int32_t authorizer_operations(struct authorizer *a, const struct principal *p,
                              enum acl_resource resource, struct bytes name);

// --- credentials ---

// Copies a user's credential for one mechanism. Returns false if there is none.
bool authorizer_find_credential(struct authorizer *a, struct bytes user,
                                enum scram_mechanism mechanism, struct scram_credential *out);
// Copies the secret from which the salts of unknown users are derived. It is stored with the first
// credential, and is random for each process until then.
void authorizer_secret(struct authorizer *a, uint8_t out[AUTHORIZER_SECRET_SIZE]);
// Checks the text of a bearer token, and copies the stored token. Returns false if the text is
// malformed, unknown or wrong, or if the token has expired at the Unix time `now_ms`.
bool authorizer_find_token(struct authorizer *a, struct bytes text, int64_t now_ms,
                           struct token *out);
// Returns false once the credential or token that `p` logged in with has been removed or has
// expired. A login without a stored credential stays valid.
bool authorizer_login_valid(struct authorizer *a, const struct principal *p, int64_t now_ms);

// Replaces all tokens with those in `text`, the contents of the file that `auth.tokens` names.
// Unchanged tokens keep their logins. On LEAT_EINVAL, which names the line, nothing changes.
int authorizer_load_tokens(struct authorizer *a, struct bytes text, struct err *e) LEAT_CHECKED;

#endif
