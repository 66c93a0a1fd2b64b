// SPDX-License-Identifier: Apache-2.0
//
// Listing and changing the entries of an authorizer, for the code that stores them. Any thread may
// call these functions, but only one at a time may be between authorizer_check and
// authorizer_apply.
#ifndef LEAT_AUTH_AUTHORIZER_ENTRIES_H
#define LEAT_AUTH_AUTHORIZER_ENTRIES_H

#include "runtime/auth/access_entry.h"

// Limit ACLS_MAX (Security, count): ACLs. A request for more gets 44 POLICY_VIOLATION, or status
// 503 over HTTP. The filters of one request examine at most 50 times as many, and the remaining
// filters get 44. A filter with a principal examines only that principal's ACLs.
#define ACLS_MAX 100000
// Limit CREDENTIALS_MAX (Security, count): SCRAM credentials, of which `leat user add` creates two,
// one for each mechanism. A request for more gets 44 POLICY_VIOLATION, or status 503 over HTTP.
#define CREDENTIALS_MAX 100000
// Limit TOKENS_MAX (Security, count): Tokens for HTTP. A request for more gets status 503.
#define TOKENS_MAX 10000

bool authorizer_is_super_user(struct authorizer *a, const char *principal);

// Returns LEAT_EINVAL for a malformed change, and LEAT_ELIMIT if there would be too many entries.
int authorizer_check(struct authorizer *a, const struct access_entry *changes, size_t n,
                     struct err *e) LEAT_CHECKED;
// Applies well-formed changes. No lookup sees only a part of them.
void authorizer_apply(struct authorizer *a, const struct access_entry *changes, size_t n);

size_t authorizer_count(struct authorizer *a, enum access_kind kind);
bool authorizer_has_acl(struct authorizer *a, const struct acl *acl);
bool authorizer_has_token(struct authorizer *a, struct bytes name);
// Appends the value of an entry. Returns false if there is none.
bool authorizer_get(struct authorizer *a, struct bytes key, struct buf *value);
// Copies the token that has a secret with this id, which is valid at the Unix time `now_ms`. It
// checks no secret.
bool authorizer_find_token_id(struct authorizer *a, struct bytes id, int64_t now_ms,
                              struct token *out);
// Calls `each` for the entries of a kind, in no order. It must not call the authorizer.
void authorizer_each(struct authorizer *a, enum access_kind kind,
                     void (*each)(void *arg, struct access_entry entry), void *arg);
// Copies the entries of a kind into the arena, sorted by user or token name. Returns their number.
size_t authorizer_list(struct authorizer *a, enum access_kind kind, struct arena *arena,
                       struct access_entry **out);

// The state of one request's searches for ACLs. It bounds the work and memory of all its filters.
struct acl_search {
    struct arena *arena; // the memory for the results
    size_t n_examined;   // the ACLs that all filters so far were compared with
    size_t n_found;      // the matches of all filters so far
    struct acl *acls;    // the matches of the last filter, sorted by acl_compare
    size_t n;
};

// Finds the ACLs that match a filter. Returns LEAT_EINVAL for an invalid filter, and LEAT_ELIMIT
// once the earlier filters of the search have used up its budget.
int authorizer_find_acls(struct authorizer *a, const struct acl *filter, struct acl_search *s,
                         struct err *e) LEAT_CHECKED;

#endif
