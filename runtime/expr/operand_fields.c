// SPDX-License-Identifier: Apache-2.0
#include "runtime/expr/operand_fields.h"

#include "runtime/expr/code.h"

static bool scales(const struct node *n)
{
    for (int i = 0; i < n->n_args; i++)
        if (scales(n->args[i]))
            return true;
    return n->kind == EXPR_BINARY && (n->op == OP_MUL || n->op == OP_DIV || n->op == OP_IDIV);
}

bool expr_scales(const struct expr *x)
{
    return scales(x->tree);
}

bool expr_names_meta(const struct expr *x, const char *name)
{
    unsigned meta = 0;

    while (strcmp(expr_meta_term((int)meta)->name, name) != 0)
        meta++;
    return (x->metas >> meta & 1U) != 0;
}

static bool calls(const struct node *n, const char *function)
{
    for (int i = 0; i < n->n_args; i++)
        if (calls(n->args[i], function))
            return true;
    return n->kind == EXPR_CALL && strcmp(n->fn->term.name, function) == 0;
}

bool expr_calls(const struct expr *x, const char *function)
{
    return calls(x->tree, function);
}

static void find_calls(const struct node *n, const char *function,
                       void (*each)(void *arg, struct bytes field), void *arg)
{
    for (int i = 0; i < n->n_args; i++)
        find_calls(n->args[i], function, each, arg);
    if (n->kind != EXPR_CALL || n->n_args == 0 || n->args[0]->kind != EXPR_PATH ||
        strcmp(n->fn->term.name, function) != 0)
        return;

    struct bytes name = n->args[0]->steps[n->args[0]->n_steps - 1].name;
    if (!bytes_is_null(name))
        each(arg, name);
}

void expr_first_arguments(const struct expr *x, const char *function,
                          void (*each)(void *arg, struct bytes field), void *arg)
{
    find_calls(x->tree, function, each, arg);
}

static bool cuts_time(const struct node *n, struct buf *argument)
{
    if (n->kind == EXPR_CALL && strcmp(n->fn->term.name, "time") == 0) {
        const struct type *t = n->args[0]->type;

        if (t->kind == TYPE_INTEGER ||
            (t->kind == TYPE_TIME && t->scale == 0 && t->encoded_digits <= 3))
            return false;
        if (argument != NULL)
            node_print(n->args[0], argument);
        return true;
    }

    bool passes_on = n->kind == EXPR_CALL
                         ? n->fn->gives == GIVES_EITHER
                         : n->kind == EXPR_BINARY && (n->op == OP_ADD || n->op == OP_SUB ||
                                                      n->op == OP_OR || n->op == OP_AND);
    for (int i = 0; passes_on && i < n->n_args; i++)
        if (cuts_time(n->args[i], argument))
            return true;
    return false;
}

bool expr_cuts_time(const struct expr *x, struct buf *argument)
{
    return cuts_time(x->tree, argument);
}

struct path_search {
    path_use_cb *each;
    void *arg;
};

static bool is_written_nil(const struct node *n)
{
    return (n->kind == EXPR_CONST && value_is_nil(&n->value)) ||
           (n->kind == EXPR_PATH && n->n_steps == 1 && bytes_eq_str(n->steps[0].name, "null"));
}

// Returns whether argument i is tested for nil, given whether the node itself is.
static bool tests_argument(const struct node *n, int i, bool is_tested)
{
    if (n->kind == EXPR_CALL && n->fn->call == NULL) // coalesce
        return is_tested || i < n->n_args - 1;
    if (n->kind == EXPR_CALL)
        return is_tested && n->fn->gives != GIVES_BOOL;
    if (n->op == OP_AND || n->op == OP_OR || n->op == OP_NOT)
        return is_tested || i == 0;
    if (n->op == OP_EQ || n->op == OP_NE)
        return is_written_nil(n->args[1 - i]);
    return is_tested && (n->op < OP_LT || n->op > OP_GE);
}

static void find_path_uses(const struct path_search *s, const struct node *n, bool is_tested,
                           bool is_conditional)
{
    bool is_lazy = n->kind == EXPR_CALL ? n->fn->call == NULL : n->op == OP_AND || n->op == OP_OR;
    enum path_use untested = is_conditional ? PATH_CONDITIONAL : PATH_REQUIRED;

    if (n->kind == EXPR_PATH && !is_written_nil(n))
        s->each(s->arg, n->steps, n->n_steps, is_tested ? PATH_OPTIONAL : untested);
    for (int i = 0; i < n->n_args && n->alternative == NULL; i++) // a-b may be one name
        find_path_uses(s, n->args[i], tests_argument(n, i, is_tested),
                       is_conditional || (is_lazy && i > 0));
}

void expr_path_uses(const struct expr *x, bool is_condition, path_use_cb *each, void *arg)
{
    find_path_uses(&(struct path_search){each, arg}, x->tree, is_condition, false);
}
