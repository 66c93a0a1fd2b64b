// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/access_entry.h"

#include "runtime/auth/shared_session.h"
#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/random.h"

enum { ACL_HEADER_SIZE = 5, CREDENTIAL_HEADER_SIZE = 2, ITERATIONS_SIZE = 4 };

static const uint8_t tags[ACCESS_KINDS] = {'A', 'U', 'T', 'S', 'C'};

enum access_kind access_key_kind(struct bytes key)
{
    enum access_kind kind = 0;

    while (kind < ACCESS_KINDS && (key.n == 0 || key.p[0] != tags[kind]))
        kind++;
    return kind;
}

// --- encoding ---

void access_key_acl(const struct acl *acl, struct buf *out)
{
    const uint8_t header[ACL_HEADER_SIZE] = {tags[ACCESS_ACL], (uint8_t)acl->resource,
                                             (uint8_t)acl->pattern, (uint8_t)acl->operation,
                                             (uint8_t)acl->permission};

    buf_append(out, header, sizeof header);
    buf_append_bytes(out, acl->principal);
    buf_append_byte(out, 0);
    buf_append_bytes(out, acl->host);
    buf_append_byte(out, 0);
    buf_append_bytes(out, acl->name);
}

void access_key_credential(struct bytes user, enum scram_mechanism mechanism, struct buf *out)
{
    buf_append_byte(out, tags[ACCESS_CREDENTIAL]);
    buf_append_byte(out, (uint8_t)mechanism);
    buf_append_bytes(out, user);
}

void access_key_token(struct bytes name, struct buf *out)
{
    buf_append_byte(out, tags[ACCESS_TOKEN]);
    buf_append_bytes(out, name);
}

void access_key_session(uint64_t id, struct buf *out)
{
    buf_append_byte(out, tags[ACCESS_SESSION]);
    buf_append_be64(out, id);
}

// --- decoding ---

static struct bytes after(struct bytes b, size_t n)
{
    return n < b.n ? bytes_of(b.p + n, b.n - n) : BYTES_LIT("");
}

static struct bytes take_string(struct bytes *rest)
{
    struct bytes taken = bytes_of(rest->p, strnlen((const char *)rest->p, rest->n));

    *rest = after(*rest, taken.n + 1);
    return taken;
}

struct acl access_entry_acl(struct bytes key)
{
    ASSERT(key.n >= ACL_HEADER_SIZE);
    struct acl acl = {
        .resource = key.p[1], .pattern = key.p[2], .operation = key.p[3], .permission = key.p[4]};

    acl.name = after(key, ACL_HEADER_SIZE);
    acl.principal = take_string(&acl.name);
    acl.host = take_string(&acl.name);
    return acl;
}

struct bytes access_entry_name(struct bytes key)
{
    return after(key, access_key_kind(key) == ACCESS_CREDENTIAL ? CREDENTIAL_HEADER_SIZE : 1);
}

enum scram_mechanism access_entry_mechanism(struct bytes key)
{
    ASSERT(key.n >= CREDENTIAL_HEADER_SIZE);
    return key.p[1];
}

static size_t salt_offset(enum scram_mechanism mechanism)
{
    return ITERATIONS_SIZE + 2 * scram_key_size(mechanism);
}

void access_entry_credential(struct access_entry entry, struct scram_credential *out)
{
    enum scram_mechanism mechanism = access_entry_mechanism(entry.key);
    struct bytes salt = after(entry.value, salt_offset(mechanism));
    size_t size = scram_key_size(mechanism);

    ASSERT(salt.n > 0 && salt.n <= SCRAM_SALT_MAX);
    *out = (struct scram_credential){.mechanism = mechanism,
                                     .iterations = (int32_t)load_be32(entry.value.p),
                                     .salt_size = salt.n};
    memcpy(out->stored_key, entry.value.p + ITERATIONS_SIZE, size);
    memcpy(out->server_key, entry.value.p + ITERATIONS_SIZE + size, size);
    memcpy(out->salt, salt.p, salt.n);
}

void access_entry_token(struct access_entry entry, struct token *out)
{
    int rc = token_parse(entry.value, out, NULL);

    ASSERT(rc == 0);
}

// --- validation ---

static bool acl_is_valid(struct access_entry entry)
{
    if (entry.key.n < ACL_HEADER_SIZE || entry.value.n > 0)
        return false;
    struct acl acl = access_entry_acl(entry.key);

    return acl_check(&acl, NULL) == 0;
}

static bool credential_is_valid(struct access_entry entry)
{
    if (!user_name_is_valid(access_entry_name(entry.key)))
        return false;
    enum scram_mechanism mechanism = access_entry_mechanism(entry.key);
    size_t salt_size = after(entry.value, salt_offset(mechanism)).n;

    if (mechanism != SCRAM_SHA_256 && mechanism != SCRAM_SHA_512)
        return false;
    return bytes_is_null(entry.value) || (salt_size > 0 && salt_size <= SCRAM_SALT_MAX &&
                                          load_be32(entry.value.p) >= SCRAM_ITERATIONS_MIN &&
                                          load_be32(entry.value.p) <= SCRAM_ITERATIONS_MAX);
}

static bool token_is_valid(struct access_entry entry)
{
    struct bytes name = access_entry_name(entry.key);
    struct token t;

    if (bytes_is_null(entry.value))
        return token_init(&t, name, NULL) == 0;
    return token_parse(entry.value, &t, NULL) == 0 && bytes_eq_str(name, t.name);
}

int access_entry_check(struct access_entry entry, struct err *e)
{
    switch (access_key_kind(entry.key)) {
    case ACCESS_ACL:
        return acl_is_valid(entry) ? 0 : err_set(e, LEAT_EINVAL, "malformed ACL");
    case ACCESS_CREDENTIAL:
        return credential_is_valid(entry) ? 0 : err_set(e, LEAT_EINVAL, "malformed credential");
    case ACCESS_TOKEN:
        return token_is_valid(entry) ? 0 : err_set(e, LEAT_EINVAL, "malformed token");
    case ACCESS_SECRET:
        return entry.key.n == 1 && entry.value.n == AUTHORIZER_SECRET_SIZE
                   ? 0
                   : err_set(e, LEAT_EINVAL, "malformed secret");
    case ACCESS_SESSION:
        return shared_session_is_valid(entry) ? 0 : err_set(e, LEAT_EINVAL, "malformed session");
    case ACCESS_KINDS:
        break;
    }
    return err_set(e, LEAT_EINVAL, "unknown kind of entry");
}

// --- sets of changes ---

void access_changes_init(struct access_changes *c)
{
    *c = (struct access_changes){0};
    hashmap_init(&c->positions, random_entropy_u64());
    arena_init(&c->arena);
}

void access_changes_deinit(struct access_changes *c)
{
    heap_free(c->items);
    hashmap_deinit(&c->positions);
    arena_deinit(&c->arena);
}

void access_changes_add(struct access_changes *c, struct access_entry entry)
{
    size_t *position = hashmap_get(&c->positions, entry.key);

    if (position == NULL) {
        struct access_entry added = {.key = arena_copy(&c->arena, entry.key)};

        position = arena_alloc(&c->arena, sizeof *position);
        *position = c->n;
        hashmap_put(&c->positions, entry.key, position);
        ARRAY_PUSH(c->items, c->n, c->capacity, added);
    }
    c->items[*position].value =
        bytes_is_null(entry.value) ? BYTES_NULL : arena_copy(&c->arena, entry.value);
}

// Adds a change, and frees the buffer of its key.
static void add_built(struct access_changes *c, struct buf *key, struct bytes value)
{
    access_changes_add(c, (struct access_entry){buf_bytes(key), value});
    buf_deinit(key);
}

void access_changes_put_acl(struct access_changes *c, const struct acl *acl)
{
    struct buf key = BUF_EMPTY;

    access_key_acl(acl, &key);
    add_built(c, &key, BYTES_LIT(""));
}

void access_changes_remove_acl(struct access_changes *c, const struct acl *acl)
{
    struct buf key = BUF_EMPTY;

    access_key_acl(acl, &key);
    add_built(c, &key, BYTES_NULL);
}

void access_changes_put_credential(struct access_changes *c, struct bytes user,
                                   const struct scram_credential *credential)
{
    struct buf key = BUF_EMPTY;
    struct buf value = BUF_EMPTY;

    access_key_credential(user, credential->mechanism, &key);
    buf_append_be32(&value, (uint32_t)credential->iterations);
    buf_append(&value, credential->stored_key, scram_key_size(credential->mechanism));
    buf_append(&value, credential->server_key, scram_key_size(credential->mechanism));
    buf_append(&value, credential->salt, credential->salt_size);
    add_built(c, &key, buf_bytes(&value));
    buf_deinit(&value);
}

void access_changes_remove_credential(struct access_changes *c, struct bytes user,
                                      enum scram_mechanism mechanism)
{
    struct buf key = BUF_EMPTY;

    access_key_credential(user, mechanism, &key);
    add_built(c, &key, BYTES_NULL);
}

void access_changes_put_token(struct access_changes *c, const struct token *t)
{
    struct buf key = BUF_EMPTY;
    struct buf value = BUF_EMPTY;

    access_key_token(bytes_str(t->name), &key);
    token_format(t, &value);
    add_built(c, &key, buf_bytes(&value));
    buf_deinit(&value);
}

void access_changes_remove_token(struct access_changes *c, struct bytes name)
{
    struct buf key = BUF_EMPTY;

    access_key_token(name, &key);
    add_built(c, &key, BYTES_NULL);
}

void access_changes_put_secret(struct access_changes *c, struct bytes secret)
{
    access_changes_add(c, (struct access_entry){bytes_of(&tags[ACCESS_SECRET], 1), secret});
}
