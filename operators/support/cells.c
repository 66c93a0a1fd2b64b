// SPDX-License-Identifier: Apache-2.0
#include "operators/support/cells.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/passthrough_token.h"

int field_eval(struct operator *o, const struct plan_expr *x, struct event *ev, struct value *out,
               struct err *e)
{
    int rc = operator_eval_token(o, x, ev, out, e);
    bool moved;

    if (rc < 0 || !value_is_nil(out))
        return rc;
    moved = x->compiled != NULL && (out->type == VALUE_NULL ? expr_is_field(x->compiled)
                                                            : expr_is_path(x->compiled, NULL));
    if (!moved)
        *out = VALUE_OF_CLEARED;
    return 0;
}

int cells_blame(struct err *e, int rc, struct bytes name)
{
    if (e != NULL && bytes_starts(bytes_str(e->text), name) &&
        bytes_starts(bytes_str(e->text + name.n), BYTES_LIT(": ")))
        return rc;
    return err_wrap(e, rc, "%.*s", BYTES_FMT(name));
}

bool field_is_omitted(const struct operator *o, const struct value *v)
{
    return value_is_cleared(v) ||
           (v->type == VALUE_NULL && !plan_follows(run_plan(o->run), RULE_NULLS));
}

inline int key_eval(struct operator *o, const struct plan_expr *x, struct event *ev,
                    struct value *out, struct err *e)
{
    int rc = operator_eval_token(o, x, ev, out, e);

    if (rc != 0 || out->type != VALUE_LAZY)
        return rc;
    rc = token_force_key(out, run_arena(o->run), e);
    if (rc == 0 || x->compiled == NULL)
        return rc;
    return err_wrap(e, rc, "%.*s", BYTES_FMT(expr_text(x->compiled)));
}

int cells_eval(struct operator *o, const struct plan_field *fields, int n, struct event *ev,
               struct value *cells, struct err *e)
{
    for (int i = 0; i < n; i++) {
        struct value v;
        int rc = field_eval(o, &fields[i].expr, ev, &v, e);

        if (rc < 0)
            return cells_blame(e, rc, fields[i].name);
        cells[i] = value_is_cleared(&v) ? VALUE_OF_NULL : v;
    }
    return 0;
}

int key_cells_eval(struct operator *o, const struct plan_field *fields, int n, struct event *ev,
                   struct value *cells, struct err *e)
{
    for (int i = 0; i < n; i++) {
        struct bytes name = bytes_is_null(fields[i].name) ? BYTES_LIT("key") : fields[i].name;
        int rc = operator_eval_token(o, &fields[i].expr, ev, &cells[i], e);

        if (rc < 0)
            return cells_blame(e, rc, name);
        if (value_is_nil(&cells[i]))
            return err_set(e, LEAT_EKEY, "the key %.*s is nil", BYTES_FMT(name));
    }
    return 0;
}

int column_find(const char *const *names, int n, struct bytes name)
{
    for (int i = 0; i < n; i++)
        if (bytes_eq_str(name, names[i]))
            return i;
    return -1;
}
