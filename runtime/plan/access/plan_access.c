// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/access/plan_access.h"

#include <string.h>

#include "runtime/base/err_tag.h"
#include "runtime/plan/settings/setting_json.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

// --- filling parameters ---

// Gives the next parameter and the name of its claim. Returns false at the end.
static bool next_claim(struct value_iter *it, struct bytes *param, struct bytes *claim)
{
    struct value v;

    if (value_iter_next(it, param, &v, NULL) != 1)
        return false;
    *claim = v.s;
    return true;
}

static struct value_iter claims_of(const struct plan_access *x, struct arena *a)
{
    static const struct value_object no_fields = {0};
    static const struct value none = {.type = VALUE_OBJECT, .object = &no_fields};
    struct value_iter it;

    value_iter_init(&it, value_is_object(&x->claims) ? &x->claims : &none, a);
    return it;
}

// Finds the field with this name, or else a nested one. Any of the dots may be a part of a field's
// name, and the longest name goes first. Returns MISSING if there is none.
static struct value find_claim(const struct value *object, struct bytes name, struct arena *a)
{
    struct value v, inner;

    if (!value_is_object(object) || value_member(object, name, a, &v, NULL) != 0)
        return VALUE_OF_MISSING;
    for (size_t i = name.n; v.type == VALUE_MISSING && i-- > 0;)
        if (name.p[i] == '.' && value_member(object, bytes_of(name.p, i), a, &inner, NULL) == 0)
            v = find_claim(&inner, bytes_of(name.p + i + 1, name.n - i - 1), a);
    return v;
}

// Gives MISSING if the token lacks a claim whose name ends in "?". Any other is required even for
// an optional parameter, whose absence may select everybody's rows. An empty string counts as
// missing, since all users without an email would otherwise share it.
static int read_claim(const struct value *claims, struct bytes name, struct arena *a,
                      struct value *out, struct err *e)
{
    bool is_optional = name.n > 0 && name.p[name.n - 1] == '?';

    name.n -= is_optional;
    *out = find_claim(claims, name, a);
    if (value_is_nil(out) || (out->type == VALUE_TEXT && out->s.n == 0))
        *out = VALUE_OF_MISSING;
    if (out->type == VALUE_MISSING && !is_optional)
        return err_set_tagged(e, LEAT_EINVAL, ERR_TAG_DENIED,
                              "the user's token lacks the claim %.*s", BYTES_FMT(name));
    if (out->type == VALUE_TEXT &&
        (!bytes_is_utf8(out->s) || memchr(out->s.p, 0, out->s.n) != NULL))
        return err_set_tagged(e, LEAT_EINVAL, ERR_TAG_DENIED,
                              "the claim %.*s is not valid UTF-8, or contains a NUL",
                              BYTES_FMT(name));
    return 0;
}

static int refuse_closed(const char *what, const char *name, struct err *e)
{
    return err_set_tagged(e, LEAT_EINVAL, ERR_TAG_DENIED,
                          "%s %s is not open to end users: it needs allow = \"users\"", what, name);
}

int query_claim_params(const struct plan_query *q, const struct value *claims, struct arena *a,
                       struct claim_param **out, struct err *e)
{
    struct value_iter it = claims_of(&q->access, a);
    struct claim_param *p = arena_zalloc(a, (value_count(&q->access.claims) + 1) * sizeof *p);
    struct bytes claim;
    int rc = q->access.allow != NULL ? 0 : refuse_closed("query", q->name, e);

    for (*out = p; rc == 0 && next_claim(&it, &p->name, &claim); p++) {
        struct buf json = BUF_EMPTY;
        struct value v;

        rc = read_claim(claims, claim, a, &v, e);
        if (rc == 0 && v.type != VALUE_TEXT && v.type != VALUE_MISSING)
            rc = value_write_json(&v, &json, e);
        if (rc == 0 && v.type != VALUE_MISSING)
            p->text = arena_copy(a, v.type == VALUE_TEXT ? v.s : buf_bytes(&json));
        p->name = arena_copy(a, p->name); // the plan may be freed before the request ends
        buf_deinit(&json);
    }
    return rc;
}

int params_add(struct value *params, struct bytes name, struct value v, struct arena *a,
               struct err *e)
{
    size_t n = value_count(params) + 1;
    struct value_object *all = arena_alloc(a, sizeof *all);
    struct value_iter it;
    int rc = 0;

    *all = (struct value_object){.names = arena_alloc(a, (n + 1) * sizeof *all->names),
                                 .values = arena_alloc(a, (n + 1) * sizeof *all->values)};
    value_iter_init(&it, params, a);
    while (n > 1 && (rc = value_iter_token(&it, &all->names[all->n], &all->values[all->n], e)) == 1)
        if (bytes_eq(all->names[all->n++], name))
            return LEAT_EEXISTS;
    all->names[all->n] = name;
    all->values[all->n++] = v;
    *params = (struct value){.type = VALUE_OBJECT, .object = all};
    return rc;
}

struct value command_param_of_text(const struct plan_command *c, struct bytes name,
                                   struct bytes text, struct arena *a)
{
    const struct type *t = c->params.type != NULL ? type_member(c->params.type, name) : NULL;
    struct value v;

    if (t != NULL && (t->kind == TYPE_BOOL || type_is_number(t)) && t->kind != TYPE_DECIMAL &&
        value_decode(FORMAT_JSON, text, a, &v, NULL) == 0)
        return v;
    return value_text(text);
}

int command_add_claims(struct entity_command *c, const struct value *claims, struct arena *a,
                       struct err *e)
{
    const struct plan_command *declared = c->declared;
    struct value_iter it = claims_of(&declared->access, a);
    struct bytes param, claim;
    int rc = declared->access.allow != NULL ? 0 : refuse_closed("command", declared->name, e);

    while (rc == 0 && next_claim(&it, &param, &claim)) {
        struct value v;

        rc = read_claim(claims, claim, a, &v, e);
        if (rc != 0)
            return rc;
        if (v.type == VALUE_TEXT)
            v = command_param_of_text(declared, param, v.s, a);
        bool is_in_path = bytes_eq_str(param, "id") && !bytes_is_null(c->id);
        rc = is_in_path ? LEAT_EEXISTS : params_add(&c->params, arena_copy(a, param), v, a, e);
        if (rc == LEAT_EEXISTS)
            return err_set(e, LEAT_ESCHEMA, CLAIM_GIVEN_FORMAT, BYTES_FMT(param));
    }
    return rc;
}

// --- describing the options ---

const char *plan_access_claim(const struct plan_access *x, const char *param, struct arena *a)
{
    return json_get_text(&x->claims, param, NULL, a);
}

uint64_t plan_access_hash(const struct plan_access *x)
{
    struct arena a = {0};
    struct value_iter it = claims_of(x, &a);
    struct bytes param, claim;
    uint64_t hash = 0;

    while (next_claim(&it, &param, &claim))
        hash += bytes_hash(param, bytes_hash(claim, 0));
    arena_deinit(&a);
    return x->allow != NULL ? hash | 1 : 0;
}

void plan_access_json(const struct plan_access *x, struct buf *out)
{
    if (x->allow != NULL)
        json_put_text(out, "allow", x->allow);
    if (value_is_object(&x->claims)) {
        json_put_name(out, "claims");
        constant_json(&x->claims, out);
    }
}

bool plan_opens_commands(const struct plan *p)
{
    const struct plan_commands *all = plan_commands(p);

    for (int i = 0; all != NULL && i < all->n; i++)
        if (all->items[i].access.allow != NULL)
            return true;
    return false;
}

bool plan_has_end_users(const struct plan *p)
{
    for (int i = 0; i < p->n_queries; i++)
        if (p->queries[i].access.allow != NULL)
            return true;
    return plan_opens_commands(p);
}

static void explain_access(const char *what, const char *name, const struct plan_access *x,
                           struct buf *out)
{
    struct arena a = {0};
    struct value_iter it = claims_of(x, &a);
    struct bytes param, claim;

    if (x->allow == NULL)
        return;
    buf_printf(out, "end users may use %s %s", what, name);
    for (const char *gap = ": "; next_claim(&it, &param, &claim); gap = ", ")
        buf_printf(out, "%s%.*s is the claim %.*s", gap, BYTES_FMT(param), BYTES_FMT(claim));
    buf_append_byte(out, '\n');
    arena_deinit(&a);
}

void plan_access_explain(const struct plan *p, struct buf *out)
{
    const struct plan_commands *all = plan_commands(p);

    for (int i = 0; i < p->n_queries; i++)
        explain_access("query", p->queries[i].name, &p->queries[i].access, out);
    for (int i = 0; all != NULL && i < all->n; i++)
        explain_access("command", all->items[i].name, &all->items[i].access, out);
}
