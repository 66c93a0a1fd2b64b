// SPDX-License-Identifier: Apache-2.0
//
// The actions that list, add, change and remove users. A user exists while it has a SCRAM
// credential. Passwords are hashed on the caller's thread, before the update is queued.
#include "runtime/base/array.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/access/access_actions.h"

static const enum scram_mechanism mechanisms[] = {SCRAM_SHA_256, SCRAM_SHA_512};

// The fields of a new user that list name patterns, and what they allow.
static const struct {
    const char *field;
    enum acl_resource resource;
    enum acl_operation operation;
} grant_fields[] = {{"read", ACL_TOPIC, ACL_READ},
                    {"write", ACL_TOPIC, ACL_WRITE},
                    {"groups", ACL_GROUP, ACL_READ},
                    {"transactional_ids", ACL_TRANSACTIONAL_ID, ACL_WRITE}};

struct user_change {
    const struct access_call *call;
    struct bytes user;
    struct bytes principal;
    bool is_new;
    struct scram_credential credentials[ARRAY_LEN(mechanisms)];
    struct acl *acls; // the ACLs to add, on the heap
    size_t n_acls;
    size_t capacity;
    struct acl_search removed;
};

int access_list_users(struct access_call *c, struct err *e)
{
    struct access_entry *all;
    size_t n = authorizer_list(c->authorizer, ACCESS_CREDENTIAL, c->arena, &all);

    (void)e;
    json_put_open(c->out, NULL, '{');
    json_put_open(c->out, "users", '[');
    for (size_t i = 0; i < n;) {
        struct bytes user = access_entry_name(all[i].key);

        json_put_open(c->out, NULL, '{');
        json_put_bytes(c->out, "user", user);
        json_put_open(c->out, "mechanisms", '[');
        for (; i < n && bytes_eq(user, access_entry_name(all[i].key)); i++)
            json_put_text(c->out, NULL, scram_mechanism_name(access_entry_mechanism(all[i].key)));
        json_put_close(c->out, ']');
        json_put_close(c->out, '}');
    }
    json_put_close(c->out, ']');
    json_put_close(c->out, '}');
    return 0;
}

static int change_init(struct user_change *u, const struct access_call *c, struct bytes user,
                       struct err *e)
{
    *u = (struct user_change){.call = c, .user = user, .removed.arena = c->arena};
    if (!user_name_is_valid(user))
        return err_set(e, LEAT_EINVAL, USER_NAME_RULE);
    u->principal = bytes_str(arena_printf(c->arena, PRINCIPAL_USER_PREFIX "%.*s", BYTES_FMT(user)));
    return 0;
}

static bool user_exists(struct authorizer *a, struct bytes user)
{
    struct scram_credential found;

    return authorizer_find_credential(a, user, SCRAM_SHA_256, &found) ||
           authorizer_find_credential(a, user, SCRAM_SHA_512, &found);
}

static int no_such_user(struct bytes user, struct err *e)
{
    return err_set(e, LEAT_ENOTFOUND, "there is no user %.*s; `leat user list` shows the users",
                   BYTES_FMT(user));
}

static void respond(const struct user_change *u, const char *field, const struct acl *acls,
                    size_t n)
{
    json_put_open(u->call->out, NULL, '{');
    json_put_bytes(u->call->out, "user", u->user);
    if (field != NULL)
        access_put_acls(u->call, field, acls, n);
    json_put_close(u->call->out, '}');
}

// --- setting a password ---

static int hash_password(struct user_change *u, struct err *e)
{
    struct bytes password = json_get_bytes(&u->call->body, "password", u->call->arena);
    int rc = 0;

    if (password.n == 0 || password.n > PASSWORD_BYTES_MAX ||
        memchr(password.p, 0, password.n) != NULL)
        return err_set(e, LEAT_EINVAL, "a password has 1 to %d bytes, none of which is NUL",
                       PASSWORD_BYTES_MAX);
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(mechanisms); i++)
        rc = scram_credential_create(&u->credentials[i], mechanisms[i], password, e);
    return rc;
}

static int plan_password(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    const struct user_change *u = arg;

    if (u->is_new && user_exists(a, u->user))
        return err_set(e, LEAT_EEXISTS,
                       "the user %.*s already exists; `leat user password` changes its password, "
                       "and `leat acl add` its permissions",
                       BYTES_FMT(u->user));
    if (!u->is_new && !user_exists(a, u->user))
        return no_such_user(u->user, e);
    for (size_t i = 0; i < ARRAY_LEN(mechanisms); i++)
        access_changes_put_credential(out, u->user, &u->credentials[i]);
    for (size_t i = 0; i < u->n_acls; i++)
        access_changes_put_acl(out, &u->acls[i]);
    return 0;
}

int access_set_password(struct access_call *c, struct err *e)
{
    struct user_change u;
    int rc = change_init(&u, c, c->name, e);

    if (rc == 0)
        rc = hash_password(&u, e);
    if (rc == 0)
        rc = access_commit(c, plan_password, &u, e);
    if (rc == 0)
        respond(&u, NULL, NULL, 0);
    return rc;
}

// --- adding ---

// Sets the name and the pattern type of `acl` from "name", "prefix*" or "*".
static int parse_pattern(struct bytes pattern, struct acl *acl, struct err *e)
{
    bool is_prefix = pattern.n > 1 && pattern.p[pattern.n - 1] == '*';

    acl->pattern = is_prefix ? ACL_PREFIXED : ACL_LITERAL;
    acl->name = bytes_of(pattern.p, pattern.n - is_prefix);
    if (pattern.n > 1 && memchr(acl->name.p, '*', acl->name.n) != NULL)
        return err_set(e, LEAT_EINVAL, "a * may only be at the end of a pattern: \"%.*s\"",
                       BYTES_FMT(pattern));
    return acl_check(acl, e);
}

static int read_grants(struct user_change *u, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(grant_fields); i++) {
        struct bytes *patterns = NULL;
        int n = access_read_strings(u->call, grant_fields[i].field, &patterns, e);

        if (n < 0)
            return n;
        for (int k = 0; k < n; k++) {
            struct acl acl = {.resource = grant_fields[i].resource,
                              .principal = u->principal,
                              .host = BYTES_LIT(ACL_WILDCARD),
                              .operation = grant_fields[i].operation,
                              .permission = ACL_ALLOW};

            if (parse_pattern(patterns[k], &acl, e) != 0)
                return err_wrap(e, LEAT_EINVAL, "%s", grant_fields[i].field);
            ARRAY_PUSH(u->acls, u->n_acls, u->capacity, acl);
        }
    }
    return 0;
}

int access_add_user(struct access_call *c, struct err *e)
{
    struct user_change u;
    int rc = change_init(&u, c, json_get_bytes(&c->body, "user", c->arena), e);

    u.is_new = true;
    if (rc == 0)
        rc = read_grants(&u, e);
    if (rc == 0)
        rc = hash_password(&u, e);
    if (rc == 0)
        rc = access_commit(c, plan_password, &u, e);
    if (rc == 0)
        respond(&u, "added", u.acls, u.n_acls);
    heap_free(u.acls);
    return rc;
}

// --- removing ---

// Also removes the ACLs that allow the user something, which a later user of this name would
// inherit. Those that deny stay, since a client certificate may have the same name.
static int plan_removal(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    struct user_change *u = arg;
    struct scram_credential found;
    const struct acl allowing = {.resource = ACL_RESOURCE_ANY,
                                 .pattern = ACL_PATTERN_ANY,
                                 .principal = u->principal,
                                 .operation = ACL_OPERATION_ANY,
                                 .permission = ACL_ALLOW};

    for (size_t i = 0; i < ARRAY_LEN(mechanisms); i++)
        if (authorizer_find_credential(a, u->user, mechanisms[i], &found))
            access_changes_remove_credential(out, u->user, mechanisms[i]);
    if (out->n == 0)
        return no_such_user(u->user, e);
    int rc = authorizer_find_acls(a, &allowing, &u->removed, e);

    for (size_t i = 0; i < u->removed.n; i++)
        access_changes_remove_acl(out, &u->removed.acls[i]);
    return rc;
}

int access_remove_user(struct access_call *c, struct err *e)
{
    struct user_change u;
    int rc = change_init(&u, c, c->name, e);

    if (rc == 0)
        rc = access_commit(c, plan_removal, &u, e);
    if (rc == 0)
        respond(&u, "removed", u.removed.acls, u.removed.n);
    return rc;
}
