// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/operator_definition.h"

const struct word *language_word(const struct language *l, const char *name)
{
    for (const struct word *const *w = l->words; *w != NULL; w++)
        if (strcmp((*w)->name, name) == 0)
            return *w;
    return NULL;
}

const struct agg_function *language_aggregate(const struct language *l, const char *name)
{
    for (const struct agg_function *const *f = l->aggregates; *f != NULL; f++)
        if (strcmp((*f)->name, name) == 0)
            return *f;
    return NULL;
}

const struct operator_type *word_operator(const struct plan *p, const struct plan_node *n)
{
    return n->word->picks != NULL ? n->word->picks(p, n) : n->word->runs;
}

static bool is_blank(const char *text)
{
    return text == NULL || text[0] == 0;
}

// The validate_* functions return an error message for an incomplete entry, or NULL.
static const char *validate_docs(const char *about, const char *example)
{
    if (is_blank(about))
        return "it has no description: write .about";
    return is_blank(example) ? "it has no example: write .example" : NULL;
}

static bool field_fits(const struct setting *s)
{
    size_t size = s->value.size;
    bool array = size == sizeof(void *) && s->count.size == sizeof(int);

    switch (s->kind) {
    case SETTING_SPELLING:
        return size == 0;
    case SETTING_EXPR:
        return size == sizeof(struct plan_expr);
    case SETTING_EXPRS:
    case SETTING_FIELDS:
    case SETTING_COLUMNS:
    case SETTING_AGGREGATES:
        return array;
    case SETTING_LIST:
        return array && s->rows != NULL && s->element_size > 0;
    case SETTING_PART:
        return s->rows != NULL;
    case SETTING_FN:
    case SETTING_TEXT:
        return size == sizeof(void *);
    case SETTING_SCHEMA:
        return size == sizeof(struct plan_schema);
    case SETTING_DURATION:
    case SETTING_NUMBER:
        return size == sizeof(int64_t);
    case SETTING_INTEGER: // a value in a job file may need 64 bits
        return size == sizeof(int64_t) ||
               (size == sizeof(int) && (s->flags & (SETTING_DERIVED | SETTING_BY_LUA)));
    case SETTING_TABLE:
        return size == sizeof(int);
    case SETTING_FLAG:
        return size == sizeof(bool);
    case SETTING_CHOICE:
        return s->choices != NULL && (size == sizeof(int) || size == sizeof(bool));
    case SETTING_NAME:
        return size == sizeof(struct bytes);
    case SETTING_VALUE:
        return size == sizeof(struct value);
    }
    return false;
}

// Returns whether a setting's name is already taken. Operators that share a settings table may each
// have their own SETTING_SPELLING entry for one name.
static bool is_repeated(const struct setting *table, const struct setting *s)
{
    for (const struct setting *x = table; x < s; x++)
        if (strcmp(x->name, s->name) == 0 &&
            (s->kind != SETTING_SPELLING || s->only == NULL || setting_is_written(x, s->only)))
            return true;
    return false;
}

static const char *validate_setting(const struct setting *table, const struct setting *s,
                                    size_t size)
{
    if (is_repeated(table, s))
        return "it is in the table twice";
    if (!field_fits(s))
        return "its field does not fit its kind";
    if (s->value.at + s->value.size > size)
        return "its field lies outside of the struct: write .size";
    if (s->flags & (SETTING_DERIVED | SETTING_RESERVED))
        return NULL;
    // A required setting needs no example, because the operator's example already uses it.
    return validate_docs(s->about, (s->flags & SETTING_REQUIRED) ? s->name : s->example);
}

static int check_settings(const char *owner, const struct setting *table, size_t size,
                          struct err *e)
{
    int rc = 0;

    if (table == NULL)
        return err_set(e, LEAT_EINVAL, "%s: it has no table: write .settings", owner);
    for (const struct setting *s = table; s->name != NULL && rc == 0; s++) {
        const char *fault = validate_setting(table, s, size);

        if (fault != NULL)
            return err_set(e, LEAT_EINVAL, "setting %s of %s: %s", s->name, owner, fault);
        if (s->rows != NULL)
            rc = check_settings(owner, s->rows,
                                s->kind == SETTING_LIST ? s->element_size : s->value.size, e);
    }
    return rc;
}

static bool has_setting(const struct setting *table, enum setting_kind kind)
{
    for (const struct setting *s = table; s != NULL && s->name != NULL; s++)
        if (s->kind == kind || has_setting(s->rows, kind))
            return true;
    return false;
}

static const char *validate_effects(const struct word *w)
{
    bool has_fields = has_setting(w->settings, SETTING_FIELDS) ||
                      has_setting(w->settings, SETTING_AGGREGATES) ||
                      (w->traits.flags & TRAIT_KEEPS_FIELDS) != 0;

    if (w->effects.key == KEY_UNDECLARED || w->effects.order == ORDER_UNDECLARED ||
        w->effects.deletions == DELETIONS_UNDECLARED)
        return "it does not say what it does to keys, order and deletions: write .effects";
    if (w->tables == NULL && has_setting(w->settings, SETTING_TABLE))
        return "it does not say how it uses its table: write .tables";
    if (w->fields == NULL && has_fields)
        return "it does not say which fields it takes and gives: write .fields";
    return NULL;
}

static int check_word(const struct language *l, const struct word *w, struct err *e)
{
    const char *fault = validate_docs(w->about, w->example);

    if (language_word(l, w->name) != w)
        fault = "another operator has this name";
    else if (!w->no_node && w->runs == NULL && w->picks == NULL)
        fault = "it has no implementation: write .runs";
    else if (!w->no_node && fault == NULL)
        fault = validate_effects(w);
    if (fault != NULL)
        return err_set(e, LEAT_EINVAL, "operator %s: %s", w->name, fault);
    return check_settings(w->name, w->settings,
                          w->kind == NODE_OTHER ? w->size : sizeof(struct plan_node), e);
}

static int check_function(const struct language *l, const struct agg_function *f, struct err *e)
{
    const char *fault = validate_docs(f->about, f->example);

    if (language_aggregate(l, f->name) != f)
        fault = "another function has this name";
    else if (f->code == NULL)
        fault = "it has no implementation: write .code";
    else if (f->type == NULL && f->gives == NULL)
        fault = "its result has no type: write .type or .gives";
    if (fault != NULL)
        return err_set(e, LEAT_EINVAL, "aggregate function %s: %s", f->name, fault);
    return check_settings(f->name, f->settings, sizeof(struct plan_aggregate), e);
}

int language_check(const struct language *l, struct err *e)
{
    int rc = 0;

    for (const struct word *const *w = l->words; *w != NULL && rc == 0; w++)
        rc = check_word(l, *w, e);
    for (const struct agg_function *const *f = l->aggregates; *f != NULL && rc == 0; f++)
        rc = check_function(l, *f, e);
    return rc;
}
