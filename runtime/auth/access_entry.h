// SPDX-License-Identifier: Apache-2.0
//
// Key-value encoding of ACLs, credentials and tokens. The same bytes are the rows of meta.db, the
// contents of a metadata command and the keys of the authorizer, so the encoding never changes.
//
//   key                                                     value
//   "A" resource pattern operation permission               empty
//       principal NUL host NUL name
//   "U" mechanism user                                      iterations (4 bytes, big-endian),
//                                                           StoredKey, ServerKey, salt
//   "T" name                                                the lines of token_format
//   "S"                                                     the secret of authorizer_secret
//   "C" id                                                  a console session (shared_session.h)
//
// Each constant takes one byte.
//
// A server refuses to start if a stored entry is damaged: skipping it could drop an ACL that
// denies.
#ifndef LEAT_AUTH_ACCESS_ENTRY_H
#define LEAT_AUTH_ACCESS_ENTRY_H

#include "runtime/auth/authorizer.h"
#include "runtime/base/arena.h"
#include "runtime/base/hashmap.h"

enum access_kind {
    ACCESS_ACL,
    ACCESS_CREDENTIAL,
    ACCESS_TOKEN,
    ACCESS_SECRET,
    ACCESS_SESSION,
    ACCESS_KINDS
};

// An entry, or a change of one. A null value removes the entry.
struct access_entry {
    struct bytes key;
    struct bytes value;
};

// Returns the kind of a key, or ACCESS_KINDS if it has none.
enum access_kind access_key_kind(struct bytes key);
// Returns LEAT_EINVAL unless the entry, or the key of a removal, is well-formed.
int access_entry_check(struct access_entry entry, struct err *e) LEAT_CHECKED;

// Append the key of an entry.
void access_key_acl(const struct acl *acl, struct buf *out);
void access_key_credential(struct bytes user, enum scram_mechanism mechanism, struct buf *out);
void access_key_token(struct bytes name, struct buf *out);
void access_key_session(uint64_t id, struct buf *out);

// Decode an entry that has passed access_entry_check. Strings point into the key.
struct acl access_entry_acl(struct bytes key);
struct bytes access_entry_name(struct bytes key); // the name of the user or token
enum scram_mechanism access_entry_mechanism(struct bytes key);
void access_entry_credential(struct access_entry entry, struct scram_credential *out);
void access_entry_token(struct access_entry entry, struct token *out);

// A set of changes that take effect together. The last change of a key replaces the earlier ones.
struct access_changes {
    struct access_entry *items;
    size_t n;
    size_t capacity;
    struct hashmap positions; // the index in `items` for each key
    struct arena arena;
};

void access_changes_init(struct access_changes *c);
void access_changes_deinit(struct access_changes *c);
// Adds a copy of `entry` to the set.
void access_changes_add(struct access_changes *c, struct access_entry entry);
void access_changes_put_acl(struct access_changes *c, const struct acl *acl);
void access_changes_remove_acl(struct access_changes *c, const struct acl *acl);
void access_changes_put_credential(struct access_changes *c, struct bytes user,
                                   const struct scram_credential *credential);
void access_changes_remove_credential(struct access_changes *c, struct bytes user,
                                      enum scram_mechanism mechanism);
void access_changes_put_token(struct access_changes *c, const struct token *t);
void access_changes_remove_token(struct access_changes *c, struct bytes name);
void access_changes_put_secret(struct access_changes *c, struct bytes secret);

#endif
