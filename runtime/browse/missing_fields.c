// SPDX-License-Identifier: Apache-2.0
#include "runtime/browse/missing_fields.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"

// Returns whether `name` follows a hyphen in `expr`: the id in user-id is probably not a field.
static bool follows_hyphen(struct bytes name, struct bytes expr)
{
    const uint8_t *at = memmem(expr.p, expr.n, name.p, name.n);

    return at != NULL && at > expr.p + 1 && at[-1] == '-' && at[-2] > ' ' && at[-2] != '(';
}

static void add_field(struct missing_fields *w, struct bytes name, struct bytes expr)
{
    static const char *const words[] = {"TRUE", "True", "FALSE", "False", "null", "NULL"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (bytes_eq_str(name, words[i])) // True, NULL etc. are not meant as field names
            return;
    if (name.n == 0 || name.n >= MISSING_FIELD_NAME_SIZE || w->n == MISSING_FIELDS_MAX ||
        follows_hyphen(name, expr))
        return;
    for (int i = 0; i < w->n; i++)
        if (bytes_eq_str(name, w->fields[i].name))
            return;
    memcpy(w->fields[w->n].name, name.p, name.n);
    w->fields[w->n].expr = expr;
    w->fields[w->n].nearest.name = w->fields[w->n].name;
    w->n++;
    w->n_missing++;
}

static bool fields_are_sound(const struct missing_fields *w)
{
    int n_missing = 0;

    for (int i = 0; i < w->n; i++)
        n_missing += !w->fields[i].seen;
    return n_missing == w->n_missing;
}

void missing_fields_add(struct missing_fields *w, const struct expr *x)
{
    for (int i = 0; x != NULL && i < expr_paths(x); i++)
        add_field(w, expr_field(x, i), expr_text(x));
    DEBUG_ASSERT(fields_are_sound(w));
}

// Returns whether `expr` contains the field `name`, such as net.bytes, of which `part` is a piece.
static bool is_part(const char *part, const char *name, struct bytes expr)
{
    return strpbrk(name, ".-") != NULL && strstr(name, part) != NULL &&
           memmem(expr.p, expr.n, name, strlen(name)) != NULL;
}

static void observe_name(struct missing_fields *w, struct bytes name)
{
    char text[MISSING_FIELD_NAME_SIZE];

    if (name.n >= sizeof text)
        return;
    snprintf(text, sizeof text, "%.*s", BYTES_FMT(name));
    for (int i = 0; i < w->n; i++) {
        if (w->fields[i].seen)
            continue;
        if (strcmp(w->fields[i].name, text) == 0 ||
            is_part(w->fields[i].name, text, w->fields[i].expr)) {
            w->fields[i].seen = true;
            w->n_missing--;
        } else {
            suggest(&w->fields[i].nearest, text);
        }
    }
}

void missing_fields_observe(struct missing_fields *w, const struct value *record, struct arena *a)
{
    struct value_iter it;
    struct value value;
    struct bytes name;

    if (w->n_missing == 0 || !value_is_object(record))
        return;
    w->objects++;
    value_iter_init(&it, record, a);
    while (w->n_missing > 0 && value_iter_token(&it, &name, &value, NULL) == 1)
        observe_name(w, name);
    DEBUG_ASSERT(fields_are_sound(w));
}

void missing_fields_report(struct missing_fields *w, struct buf *out)
{
    for (int i = 0; i < w->n && w->objects > 0; i++)
        if (!w->fields[i].seen)
            warning_append(out, CODE("field-never-seen"), "no record has a field '%s'%s",
                           w->fields[i].name, suggest_text(&w->fields[i].nearest));
}
