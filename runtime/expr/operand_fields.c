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
