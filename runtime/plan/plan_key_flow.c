// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_key_flow.h"

#include <ctype.h>

#include "runtime/expr/expr.h"

const char *key_flow_text(struct plan *p, const struct plan_expr *x)
{
    struct buf text = BUF_EMPTY;

    expr_normalised(x->compiled, &text);
    const char *copy = arena_strdup(&p->arena, buf_cstr(&text));
    buf_deinit(&text);
    return copy;
}

static bool has_field(const struct key_flow *f, struct bytes path)
{
    for (int i = 0; i < f->n_fields; i++)
        if (bytes_eq_str(path, f->fields[i]))
            return true;
    return false;
}

static bool names_key(const struct key_flow_step *s, struct bytes text)
{
    if (has_field(&s->in, text) || (s->in.has_partition && bytes_eq_str(text, "$partition")))
        return true;
    if (s->in.part < 0)
        return false;
    if (s->node->n_key_names <= 1)
        return bytes_eq_str(text, "$key");
    return bytes_eq_str(text, arena_printf(&s->plan->arena, "$key[%d]", s->in.part + 1));
}

bool key_flow_is_key(const struct key_flow_step *s, const struct plan_expr *x)
{
    const struct bytes call = BYTES_LIT("text(");

    if (x->compiled == NULL)
        return false;

    struct bytes text = bytes_str(key_flow_text(s->plan, x));
    // The partition key is a string or an integer, and its text is what was hashed.
    if (bytes_starts(text, call) && text.p[text.n - 1] == ')')
        text = bytes_of(text.p + call.n, text.n - call.n - 1);
    return names_key(s, text);
}

int key_flow_find(const struct key_flow_step *s, const struct plan_field *fields, int n)
{
    for (int i = 0; i < n; i++)
        if (key_flow_is_key(s, &fields[i].expr))
            return i;
    return -1;
}

void key_flow_add(struct key_flow *f, const char *path)
{
    if (f->n_fields < KEY_FLOW_FIELDS_MAX && !has_field(f, bytes_str(path)))
        f->fields[f->n_fields++] = path;
}

bool key_flow_is_identifier(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.p[i]) && name.p[i] != '_')
            return false;
    return name.n > 0 && !isdigit(name.p[0]);
}

// Returns whether `path` is the path `outer`, or lies inside it.
static bool is_within(const char *path, struct bytes outer)
{
    return bytes_starts(bytes_str(path), outer) &&
           (path[outer.n] == 0 || path[outer.n] == '.' || path[outer.n] == '[');
}

// Returns whether setting the field may change the path. A path that starts with a quoted name
// counts as changed by any field.
static bool is_changed_by(const char *path, struct bytes field)
{
    return is_within(path, field) || !key_flow_is_identifier(bytes_of(path, strcspn(path, ".[")));
}

void key_flow_assign(struct key_flow_step *s, struct bytes name, const struct plan_expr *x)
{
    struct arena *a = &s->plan->arena;
    int kept = 0;

    for (int i = 0; i < s->out.n_fields; i++)
        if (!is_changed_by(s->out.fields[i], name))
            s->out.fields[kept++] = s->out.fields[i];
    s->out.n_fields = kept;
    if (x == NULL || x->compiled == NULL || !key_flow_is_identifier(name))
        return;
    if (key_flow_is_key(s, x))
        key_flow_add(&s->out, arena_printf(a, "%.*s", BYTES_FMT(name)));

    struct bytes moved = bytes_str(key_flow_text(s->plan, x));
    for (int i = 0; i < s->in.n_fields && expr_is_path(x->compiled, NULL); i++)
        if (is_within(s->in.fields[i], moved))
            key_flow_add(&s->out,
                         arena_printf(a, "%.*s%s", BYTES_FMT(name), s->in.fields[i] + moved.n));
}

void key_flow_intersect(struct key_flow *f, const struct key_flow *other)
{
    int kept = 0;

    for (int i = 0; i < f->n_fields; i++)
        if (has_field(other, bytes_str(f->fields[i])))
            f->fields[kept++] = f->fields[i];
    f->n_fields = kept;
    f->has_partition &= other->has_partition;
    if (f->part != other->part)
        f->part = -1;
}
