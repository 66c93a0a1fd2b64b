// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_params.h"

#include "projections/query/keyset_pager.h"
#include "projections/sql/sql_types.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/suggest.h"
#include "runtime/record/timestamp.h"

struct bytes query_param_type(const struct plan_param *p)
{
    size_t n = 0;

    while (p->type[n] && p->type[n] != '?' && p->type[n] != '=' && p->type[n] != ' ')
        n++;
    return bytes_of(p->type, n);
}

// Parses `text` as the column's type. On failure, sets *why if a more specific reason is known.
static int text_to_value(const struct column *c, struct bytes text, struct value *out,
                         const char **why)
{
    int truth;

    *out = value_text(text);
    switch (c->type) {
    case LOGICAL_INTEGER:
        out->type = VALUE_INT;
        return number_parse_int(text, &out->i);
    case LOGICAL_REAL:
        out->type = VALUE_FLOAT;
        return number_parse_float(text, &out->f);
    case LOGICAL_TIME:
        out->type = VALUE_INT;
        *why = sql_time_of(text, &out->i);
        if (*why == NULL && column_has_micros(c))
            *out = timestamp_number((struct timestamp){out->i, datetime_nanos(text)});
        return *why != NULL ? LEAT_ETIME : 0;
    case LOGICAL_BOOL:
        truth = sql_bool_of(text);
        *out = value_bool(truth == 1);
        return truth < 0 ? LEAT_EINVAL : 0;
    default:
        return 0;
    }
}

static int bind_declared(struct db_stmt *s, int i, const struct plan_param *p,
                         const struct bytes *text, struct arena *a, struct err *e)
{
    struct bytes type = query_param_type(p);
    struct column c = {.name = p->name, .type_text = p->type};
    const char *why = NULL;
    struct value v;

    if (!logical_parse(type, &c.type, &c.precision, &c.scale))
        return err_set(e, LEAT_EINVAL, "parameter %s: the type %s is unknown", p->name, p->type);
    if (text == NULL && value_is_nil(&p->fallback)) {
        if (!p->nullable)
            return err_set(e, LEAT_EINVAL, "parameter %s is missing (%s)", p->name, p->type);
        db_bind_null(s, i);
        return 0;
    }
    int rc = text != NULL ? text_to_value(&c, *text, &v, &why) : 0;
    if (text == NULL)
        v = p->fallback;
    if (rc == 0)
        rc = cell_bind(s, i, &c, &v, a, NULL);
    if (rc < 0 && text != NULL)
        return err_set(e, LEAT_EINVAL, "parameter %s expects %.*s, not \"%.*s\"%s%s", p->name,
                       BYTES_FMT(type), (int)(text->n < 60 ? text->n : 60), (const char *)text->p,
                       why != NULL ? ": " : "", why != NULL ? why : "");
    return rc < 0 ? err_set(e, LEAT_EINVAL, "parameter %s: its default is not %.*s", p->name,
                            BYTES_FMT(type))
                  : 0;
}

// Binds a parameter without a declared type. It becomes a number only if formatting that number
// gives the same text, so 0150 and 1.10 stay strings. sql_types.c may convert it further.
static void bind_guessed(struct db_stmt *s, int i, struct bytes text)
{
    char again[NUMBER_TEXT_SIZE];
    int64_t n;
    double f;

    if (number_parse_int(text, &n) == 0 &&
        bytes_eq(text, bytes_of(again, number_format_int(n, again))))
        db_bind_int(s, i, n);
    else if (number_parse_float(text, &f) == 0 &&
             bytes_eq(text, bytes_of(again, number_format_float(f, again))))
        db_bind_double(s, i, f);
    else
        db_bind_text(s, i, text);
}

static const struct plan_param *declared(const struct plan_query *q, struct bytes name)
{
    for (int i = 0; i < q->n_params; i++)
        if (bytes_eq_str(name, q->params[i].name))
            return &q->params[i];
    return NULL;
}

int query_check_declared(const struct plan_query *q, struct db_stmt *s, struct err *e)
{
    for (int i = 1; i <= db_bind_count(s); i++) {
        const char *name = db_bind_name(s, i);

        if (name == NULL || declared(q, bytes_str(name + 1)) == NULL)
            return err_set(e, LEAT_ELOAD, "the parameter %s is not declared in params",
                           name != NULL ? name : "?");
    }
    return 0;
}

static int unknown_name(const struct query_request *q, struct db_stmt *s, struct bytes name,
                        struct err *e)
{
    char *text = heap_strndup((const char *)name.p, name.n);
    struct suggestion near = {.name = text};

    for (int i = 0; q->named != NULL && i < q->named->n_params; i++)
        suggest(&near, q->named->params[i].name);
    for (int i = 1; q->named == NULL && i <= db_bind_count(s); i++)
        if (db_bind_name(s, i) != NULL)
            suggest(&near, db_bind_name(s, i) + 1);
    int rc = err_set(e, LEAT_EINVAL, "there is no parameter %s%s", text, suggest_text(&near));
    heap_free(text);
    return rc;
}

static int check_names(const struct query_request *q, struct db_stmt *s, struct err *e)
{
    for (size_t i = 0; i < q->n_params; i++) {
        bool known = q->named != NULL ? declared(q->named, q->names[i]) != NULL
                                      : sql_has_parameter(q->merge, q->names[i]);
        for (int k = 1; k <= db_bind_count(s) && !known && q->named == NULL; k++) {
            const char *name = db_bind_name(s, k);
            known = name != NULL && bytes_eq_str(q->names[i], name + 1);
        }
        if (!known && !pager_takes_param(q, q->names[i]))
            return unknown_name(q, s, q->names[i], e);
        for (size_t k = 0; k < i; k++)
            if (bytes_eq(q->names[k], q->names[i]))
                return err_set(e, LEAT_EINVAL, "parameter %.*s is given twice",
                               BYTES_FMT(q->names[i]));
    }
    return 0;
}

int query_bind(const struct query_request *q, struct db_stmt *s, struct arena *a, struct err *e)
{
    int rc = check_names(q, s, e);

    for (int i = 1; i <= db_bind_count(s) && rc == 0; i++) {
        const char *name = db_bind_name(s, i);
        const struct bytes *text = name != NULL ? query_request_param(q, name + 1) : NULL;
        if (name == NULL)
            return err_set(e, LEAT_EINVAL, "parameters must be named: write :name instead of ?");
        if (pager_binds_param(q, name))
            continue;
        const struct plan_param *p =
            q->named != NULL ? declared(q->named, bytes_str(name + 1)) : NULL;
        if (p != NULL)
            rc = bind_declared(s, i, p, text, a, e);
        else if (text != NULL)
            bind_guessed(s, i, *text);
        else
            rc = err_set(e, LEAT_EINVAL, "parameter %s is missing", name + 1);
    }
    return rc;
}
