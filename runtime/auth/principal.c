// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/principal.h"

#include <stdio.h>

#include "runtime/auth/authorizer_entries.h"

static void init(struct principal *p, const char *type, struct bytes name, const char *host)
{
    *p = (struct principal){0};
    snprintf(p->name, sizeof p->name, "%s%.*s", type, BYTES_FMT(name));
    snprintf(p->host, sizeof p->host, "%s", host != NULL ? host : "");
}

bool user_name_is_valid(struct bytes user)
{
    if (user.n == 0 || user.n > USER_NAME_MAX || !bytes_is_utf8(user))
        return false;
    for (size_t i = 0; i < user.n; i++)
        if (user.p[i] < ' ' || user.p[i] == 0x7f)
            return false;
    // The ACLs of a user named "*" would apply to all users.
    return !bytes_eq_str(user, USER_ANONYMOUS) && !bytes_eq_str(user, USER_LOCAL_ADMIN) &&
           !bytes_eq_str(user, ACL_WILDCARD);
}

bool principal_init_user(struct principal *p, struct authorizer *a, struct bytes user,
                         const char *host)
{
    if (!user_name_is_valid(user)) {
        *p = (struct principal){0};
        return false;
    }
    init(p, PRINCIPAL_USER_PREFIX, user, host);
    p->super = authorizer_is_super_user(a, p->name);
    return true;
}

void principal_set_alias(struct principal *p, struct authorizer *a, const char *user)
{
    if (!user_name_is_valid(bytes_str(user)) || bytes_eq_str(principal_user(p), user))
        return;
    snprintf(p->alias, sizeof p->alias, PRINCIPAL_USER_PREFIX "%s", user);
    p->super = p->super || authorizer_is_super_user(a, p->alias);
}

void principal_init_anonymous(struct principal *p, struct authorizer *a, const char *host)
{
    init(p, PRINCIPAL_USER_PREFIX, BYTES_LIT(USER_ANONYMOUS), host);
    p->super = authorizer_is_super_user(a, p->name);
}

void principal_init_local_admin(struct principal *p, const char *host)
{
    init(p, PRINCIPAL_USER_PREFIX, BYTES_LIT(USER_LOCAL_ADMIN), host);
    p->super = true;
}

void principal_init_token(struct principal *p, const struct token *t, const char *host)
{
    init(p, PRINCIPAL_TOKEN_PREFIX, bytes_str(t->name), host);
    p->credential = t->serial;
}

struct bytes principal_user(const struct principal *p)
{
    struct bytes name = bytes_str(p->name);
    struct bytes prefix = BYTES_LIT(PRINCIPAL_USER_PREFIX);

    return bytes_starts(name, prefix) ? bytes_of(name.p + prefix.n, name.n - prefix.n) : BYTES_NULL;
}
