// SPDX-License-Identifier: Apache-2.0
//
// Text to tree: a Pratt parser with Lua's own table of binding powers. A node is folded as soon as
// it is made, so that dur'5m' / 1000 is one constant, and checked against what is known of its
// parts: 'x' + 1 does not load.
//
// SQL's predicates bind like comparisons, and give the same trees as the forms on the right:
//
//   a in (x, y)       oneof(a, x, y)          a is null        a == nil
//   a not in (x, y)   not oneof(a, x, y)      a is not null    a ~= nil
//
// Their words are recognized only after an operand, so `in`, `is` and `null` remain field names.
#include "runtime/expr/ast.h"

#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/base/err_tag.h"

// Chains such as a + b + c grow the tree to the left without recursion in the parser, but everyone
// else recurses.
enum { UNARY_POWER = 12, ARGS_MAX = 250 };

// Lua 5.4's lparser.c: left and right binding power; right below left makes an operator right
// associative.
static const struct {
    uint8_t left, right;
} powers[] = {
    [OP_OR] = {1, 1},     [OP_AND] = {2, 2},    [OP_LT] = {3, 3},    [OP_GT] = {3, 3},
    [OP_LE] = {3, 3},     [OP_GE] = {3, 3},     [OP_NE] = {3, 3},    [OP_EQ] = {3, 3},
    [OP_CONCAT] = {9, 8}, [OP_ADD] = {10, 10},  [OP_SUB] = {10, 10}, [OP_MUL] = {11, 11},
    [OP_DIV] = {11, 11},  [OP_IDIV] = {11, 11}, [OP_MOD] = {11, 11}, [OP_POW] = {14, 13},
};

static int parse_expr(struct parser *p, int power, struct node **out);

static int next(struct parser *p)
{
    return lexer_next(&p->lexer, &p->token);
}

// The word before the token, with blanks skipped; empty when there is none.
static struct bytes word_before(const struct parser *p)
{
    const uint8_t *text = p->lexer.text.p;
    uint32_t end = p->token.start, start;

    while (end > 0 && text[end - 1] == ' ')
        end--;
    for (start = end; start > 0 && (text[start - 1] | 0x20) >= 'a';)
        start--;
    return bytes_of(text + start, end < p->token.start ? end - start : 0);
}

// What may have been meant by a token that cannot stand where it does: a habit from another
// language, or a field whose name has a space, "Host Name".
static const char *meant_instead(struct parser *p)
{
    const uint8_t *at = p->lexer.text.p + p->token.start;
    struct bytes before = word_before(p);
    const char *here = NULL;

    if (p->token.start > 0 && at[0] == '\'' && at[-1] == '\'')
        return " (a quote within a string is written \\')";
    if (p->token.kind == TOKEN_NAME)
        here = meant_by_word(p->token.name);
    if (here == NULL)
        here = meant_by_word(before);
    if (here != NULL)
        return arena_printf(p->arena, " (%s)", here);
    if (p->token.kind != TOKEN_NAME || before.n == 0)
        return "";
    return arena_printf(p->arena, " (a field with such a name is written $value['%.*s'])",
                        (int)(at + p->token.name.n - before.p), (const char *)before.p);
}

static int unexpected(struct parser *p)
{
    const struct token *t = &p->token;

    if (t->kind == TOKEN_END)
        return err_set_column(p->e, t->start + 1, "unexpected 'end of expression' near column %u",
                              t->start + 1);
    return err_set_column(p->e, t->start + 1, "unexpected '%.*s' near column %u%s",
                          (int)(t->end - t->start < 40 ? t->end - t->start : 40),
                          (const char *)p->lexer.text.p + t->start, t->start + 1, meant_instead(p));
}

static bool at_op(const struct parser *p, enum op op)
{
    return p->token.kind == TOKEN_OP && p->token.op == op;
}

static int expect(struct parser *p, enum op op)
{
    return at_op(p, op) ? next(p) : unexpected(p);
}

// --- nodes ---

static struct node *node_new(struct parser *p, enum expr_kind kind, uint32_t start, uint32_t end)
{
    struct node *n = arena_zalloc(p->arena, sizeof *n);

    n->kind = kind;
    n->type = &type_any;
    n->start = start;
    n->end = end;
    n->depth = 1;
    return n;
}

static void node_args(struct parser *p, struct node *n, struct node *const *args, int count)
{
    n->args = arena_alloc(p->arena, (size_t)count * sizeof(struct node *));
    n->n_args = count;
    for (int i = 0; i < count; i++) {
        n->args[i] = args[i];
        n->depth = args[i]->depth >= n->depth ? args[i]->depth + 1 : n->depth;
    }
}

// What fails while loading is the expression's fault, whatever it would be for a record.
static int wrong(struct parser *p, const struct node *n, int rc)
{
    uint32_t length = n->end - n->start;
    struct err cause = *p->e;
    const char *field = "";

    if (rc == LEAT_EINVAL || rc == LEAT_ENOMEM) // says where already
        return rc;
    for (int i = 0; i < n->n_args; i++)
        if (n->args[i]->alternative != NULL && n->args[i]->alternative->kind == EXPR_PATH)
            field = arena_printf(p->arena, " (a field with such a name is written $value['%.*s'])",
                                 (int)(n->args[i]->end - n->args[i]->start),
                                 (const char *)p->lexer.text.p + n->args[i]->start);
    return err_set_column(
        p->e, n->start + 1, "%.*s: %s, near column %u%s", (int)(length < 80 ? length : 80),
        (const char *)p->lexer.text.p + n->start, cause.text, n->start + 1, field);
}

static int fold_call(struct parser *p, const struct node *n, struct value *out)
{
    struct value *args = arena_alloc(p->arena, (size_t)n->n_args * sizeof *args);
    struct call c = {args, n->n_args, p->arena, p->e, n->zone, 0, n};

    for (int i = 0; i < n->n_args; i++)
        args[i] = n->args[i]->value;
    return builtin_call(n->fn, &c, out);
}

static int check_constant(struct parser *p, const struct node *n)
{
    struct value args[2] = {VALUE_OF_MISSING};

    if (n->kind != EXPR_CALL || n->n_args < 2 || n->args[1]->kind != EXPR_CONST)
        return 0;
    args[1] = n->args[1]->value;
    return builtin_check_constant(n->fn, &(struct call){args, 2, p->arena, p->e, NULL, 0, n});
}

static int fold(struct parser *p, struct node *n)
{
    struct value v;
    int rc;

    for (int i = 0; i < n->n_args; i++)
        if (n->args[i]->kind != EXPR_CONST)
            return check_constant(p, n);
    if (n->n_args == 0)
        return 0;
    if (n->kind == EXPR_UNARY)
        rc = op_unary(n->op, &n->args[0]->value, &v, p->e);
    else if (n->kind == EXPR_CALL)
        rc = fold_call(p, n, &v);
    else if (n->kind == EXPR_INDEX)
        rc = op_index(&n->args[0]->value, &n->args[1]->value, p->arena, &v, p->e);
    else if (n->op == OP_AND || n->op == OP_OR) {
        v = n->args[value_truthy(&n->args[0]->value) == (n->op == OP_AND)]->value;
        rc = 0;
    } else
        rc = op_binary(n->op, &n->args[0]->value, &n->args[1]->value, p->arena, &v, p->e);
    if (rc != 0 || v.type == VALUE_ARRAY) // a list has no literal that a fingerprint could show
        return rc;
    n->kind = EXPR_CONST;
    n->value = v;
    n->n_args = 0;
    n->depth = 1;
    n->type = type_of_value(&v);
    return 0;
}

static int finish(struct parser *p, struct node *n)
{
    int rc = check_node(p, n);

    if (rc == 0)
        rc = fold(p, n);
    return rc == 0 ? 0 : wrong(p, n, rc);
}

// --- primaries ---

static struct node *path_node(struct parser *p, const struct token *t)
{
    struct node *n = node_new(p, EXPR_PATH, t->start, t->end);

    n->steps = arena_zalloc(p->arena, sizeof *n->steps);
    n->steps[0].name = t->name;
    n->n_steps = 1;
    return n;
}

static int parse_bind(struct parser *p, struct node **out)
{
    struct node *n = node_new(p, EXPR_CONST, p->token.start, p->token.end);
    int have = p->binds != NULL ? p->binds->n : 0;

    if (p->n_bound >= have)
        return err_set(p->e, LEAT_EINVAL, "too few values: ? number %d has none (%d given)",
                       p->n_bound + 1, have);
    n->value = value_copy(&p->binds->values[p->n_bound++], p->arena);
    n->type = type_of_value(&n->value);
    *out = n;
    return next(p);
}

static const struct type *type_of_meta(const struct parser *p, enum meta meta)
{
    switch (meta) {
    case META_KEY:
        return p->scope.key;
    case META_OLD:
        return p->scope.old;
    case META_VALUE:
        return p->scope.value;
    case META_TIME:
    case META_NOW:
        return &type_time;
    case META_PARTITION:
    case META_OFFSET:
        return &type_integer;
    case META_TOPIC:
    case META_HEADER:
    case META_MESSAGE:
        return &type_text;
    }
    UNREACHABLE("every meta has a type");
}

static const struct reference_entry metas[] = {
    [META_KEY] = {"$key", "any", .about = "The record's key.", .example = "$key"},
    [META_TIME] = {"$time", "integer", .about = "The record's event time, in milliseconds.",
                   .example = "iso($time)"},
    [META_NOW] = {"$now", "integer", .about = "The wall-clock time of the commit, in milliseconds.",
                  .example = "$now - $time"},
    [META_TOPIC] = {"$topic", "string", .about = "The topic that the record was read from.",
                    .example = "$topic"},
    [META_PARTITION] = {"$partition", "integer",
                        .about = "The partition that the record was read from.",
                        .example = "$partition"},
    [META_OFFSET] = {"$offset", "integer", .about = "The record's offset in its partition.",
                     .example = "$offset"},
    [META_HEADER] = {"$header", "table", .about = "The record's headers, by name.",
                     .example = "$header.site"},
    [META_OLD] = {"$old", "any",
                  .about = "The previous row or result, after `:changes()` and changelog sources.",
                  .example = "coalesce($old.amount, 0)"},
    [META_VALUE] = {"$value", "any",
                    .about = "The whole record. Use it for fields whose names have characters "
                             "other than letters, digits and `_`. Letters of any script need no "
                             "quoting. `net.bytes` and `user-id` also refer to a field of exactly "
                             "that name, if the record has no field `net`, `user` or `id`.",
                    .example = "$value['customer']"},
    [META_MESSAGE] = {"$message", "string",
                      .about = "The full name of the Protobuf message that the record is.",
                      .example = "$topic == 'accounts' and $message == 'bank.Closed'"},
};

const struct reference_entry *expr_meta_term(int i)
{
    return (size_t)i < ARRAY_LEN(metas) ? &metas[i] : NULL;
}

static int parse_meta(struct parser *p, struct node **out)
{
    struct node *n = node_new(p, EXPR_META, p->token.start, p->token.end);
    size_t i = 0;

    while (i < ARRAY_LEN(metas) && !bytes_eq_str(p->token.name, metas[i].name + 1))
        i++;
    if (i == ARRAY_LEN(metas))
        return err_set_column(
            p->e, p->token.start + 1,
            "unknown name '$%.*s' near column %u (there are $key $time $now $topic "
            "$partition $offset $header.x $old.x $value['x'])",
            BYTES_FMT(p->token.name), p->token.start + 1);
    n->meta = (enum meta)i;
    p->metas |= 1U << n->meta;
    n->type = type_of_meta(p, n->meta);
    *out = n;
    return next(p);
}

// Appends a list of expressions to the *n in `args`, up to and including its ')'.
static int parse_list(struct parser *p, struct node **args, int *n, uint32_t *end)
{
    for (;;) {
        if (*n == ARGS_MAX)
            return err_set(p->e, LEAT_EINVAL, "more than %d arguments", ARGS_MAX);
        int rc = parse_expr(p, 0, &args[(*n)++]);
        if (rc != 0)
            return rc;
        *end = p->token.end;
        if (!at_op(p, OP_COMMA))
            return expect(p, OP_CLOSE);
        rc = next(p);
        if (rc != 0)
            return rc;
    }
}

// The arguments, from '(' or a text literal on: f(a, b), f'x'.
static int parse_args(struct parser *p, struct node **args, int *n)
{
    uint32_t end;
    int rc;

    *n = 0;
    if (p->token.kind == TOKEN_CONST) {
        args[0] = node_new(p, EXPR_CONST, p->token.start, p->token.end);
        args[0]->value = p->token.value;
        args[0]->type = &type_text;
        *n = 1;
        return next(p);
    }
    rc = next(p);
    if (rc != 0 || at_op(p, OP_CLOSE))
        return rc != 0 ? rc : next(p);
    return parse_list(p, args, n, &end);
}

// A zone is read once, when the expression is compiled.
static int find_zone(struct parser *p, struct node *n)
{
    for (int i = 0; i < n->n_args; i++) {
        const struct node *a = n->args[i];
        if (builtin_letter(n->fn, i) != 'z')
            continue;
        if (a->kind != EXPR_CONST || a->value.type != VALUE_TEXT)
            return err_set_column(p->e, a->start + 1,
                                  "argument %d of %s must be a constant time zone name, such as "
                                  "'Europe/Oslo', near column %u",
                                  i + 1, n->fn->term.name, a->start + 1);
        if (zone_load((const char *)arena_copy(p->arena, a->value.s).p, p->arena, &n->zone, p->e) !=
            0)
            return err_wrap(p->e, LEAT_EINVAL, "%s", n->fn->term.name);
    }
    return 0;
}

// Notes a constant for time() that would be refused as the time of a record. The function itself is
// more lenient, since a field may really have a time in 1970.
static void note_doubtful_time(struct parser *p, const struct node *n)
{
    const struct node *a = strcmp(n->fn->term.name, "time") == 0 ? n->args[0] : NULL;
    int64_t ms;

    if (a != NULL && a->kind == EXPR_CONST && a->value.type == VALUE_INT &&
        datetime_of_number(a->value.i, DATETIME_NOWHERE, &ms) != NULL)
        p->doubtful_time = arena_printf(
            p->arena, "time(%lld) counts milliseconds since 1970: write a date, as in "
            "time'2026-01-01'", (long long)a->value.i);
}

static int parse_call(struct parser *p, const struct token *name, struct node **out)
{
    struct node **args = arena_alloc(p->arena, ARGS_MAX * sizeof(struct node *));
    const char *like;
    const struct builtin *fn = builtin_find(name->name, p->arena, &like);
    struct node *n;
    int count, rc;

    if (fn == NULL)
        return err_set_column(p->e, name->start + 1, "unknown function '%.*s' near column %u%s",
                              BYTES_FMT(name->name), name->start + 1, like);
    rc = parse_args(p, args, &count);
    if (rc != 0)
        return rc;
    if (builtin_check_count(fn, count, p->e) != 0)
        return err_set_column(p->e, name->start + 1, "%s, near column %u",
                              arena_strdup(p->arena, p->e->text), name->start + 1);
    n = node_new(p, EXPR_CALL, name->start, p->lexer.at);
    n->end = p->token.start;
    while (n->end > n->start && p->lexer.text.p[n->end - 1] == ' ')
        n->end--;
    n->fn = fn;
    node_args(p, n, args, count);
    *out = n;
    note_doubtful_time(p, n);
    rc = find_zone(p, n);
    return rc != 0 ? rc : finish(p, n);
}

static int parse_name(struct parser *p, struct node **out)
{
    struct token name = p->token;
    int rc = next(p);

    if (rc != 0)
        return rc;
    if (at_op(p, OP_OPEN) || (p->token.kind == TOKEN_CONST && p->token.value.type == VALUE_TEXT))
        return parse_call(p, &name, out);
    *out = path_node(p, &name);
    return 0;
}

static int parse_parenthesised(struct parser *p, struct node **out)
{
    uint32_t start = p->token.start, end;
    int rc;

    if (!at_op(p, OP_OPEN))
        return unexpected(p);
    rc = next(p);
    if (rc == 0)
        rc = parse_expr(p, 0, out);
    end = p->token.end;
    if (rc == 0)
        rc = expect(p, OP_CLOSE);
    if (rc == 0) { // messages quote it with its parentheses
        (*out)->start = start;
        (*out)->end = end;
    }
    return rc;
}

static int parse_primary(struct parser *p, struct node **out)
{
    struct node *n;

    switch (p->token.kind) {
    case TOKEN_CONST:
        n = node_new(p, EXPR_CONST, p->token.start, p->token.end);
        n->value = p->token.value;
        n->type = type_of_value(&n->value);
        *out = n;
        return next(p);
    case TOKEN_BIND:
        return parse_bind(p, out);
    case TOKEN_META:
        return parse_meta(p, out);
    case TOKEN_NAME:
        return parse_name(p, out);
    default:
        return parse_parenthesised(p, out);
    }
}

// --- suffixes: .name and [expr] ---

// Whether the index is a constant that can be a step of a path.
static bool constant_step(const struct node *index, struct path_step *step)
{
    *step = (struct path_step){BYTES_NULL, 0};
    if (index->kind != EXPR_CONST)
        return false;
    if (index->value.type == VALUE_TEXT)
        step->name = index->value.s;
    else if (index->value.type == VALUE_INT)
        step->index = index->value.i;
    return index->value.type == VALUE_TEXT || index->value.type == VALUE_INT;
}

static int index_node(struct parser *p, struct node **of, struct node *index, uint32_t end)
{
    struct node *base = *of, *n;
    struct path_step step, *steps;
    int rc;

    if (base->kind == EXPR_META && base->meta == META_VALUE && constant_step(index, &step)) {
        base->kind = EXPR_PATH; // the first step of one
        base->steps = NULL;
        base->n_steps = 0;
    }
    if (base->kind == EXPR_PATH && constant_step(index, &step)) {
        steps = arena_alloc(p->arena, (base->n_steps + 1) * sizeof *steps);
        if (base->n_steps > 0)
            memcpy(steps, base->steps, base->n_steps * sizeof *steps);
        steps[base->n_steps++] = step;
        base->steps = steps;
        base->end = end;
        return base->n_steps > EXPR_DEPTH_MAX ? err_set(p->e, LEAT_EINVAL, "nested too deeply") : 0;
    }
    if (base->kind == EXPR_META && base->meta == META_HEADER && bytes_is_null(base->name)) {
        if (index->kind != EXPR_CONST || index->value.type != VALUE_TEXT)
            return err_set(p->e, LEAT_EINVAL, "$header needs a name: $header.x or $header['x']");
        base->name = index->value.s;
        base->end = end;
        return 0;
    }
    rc = base->kind == EXPR_PATH ? check_path(p, base) : 0;
    if (rc != 0)
        return rc;
    n = node_new(p, EXPR_INDEX, base->start, end);
    node_args(p, n, (struct node *[]){base, index}, 2);
    *of = n;
    return finish(p, n);
}

static int parse_suffix(struct parser *p, struct node **of)
{
    bool dot = at_op(p, OP_DOT);
    struct node *index;
    uint32_t end;
    int rc = next(p);

    if (rc != 0)
        return rc;
    end = p->token.end;
    if (dot) {
        // A keyword is a fine field name here: what follows a dot can be nothing else.
        if (p->token.name.n == 0 || p->token.kind == TOKEN_META)
            return unexpected(p);
        index = node_new(p, EXPR_CONST, p->token.start, p->token.end);
        index->value = value_text(p->token.name);
        index->type = &type_text;
        rc = next(p);
    } else {
        rc = parse_expr(p, 0, &index);
        end = p->token.end;
        if (rc == 0)
            rc = expect(p, OP_UNBRACKET);
    }
    return rc != 0 ? rc : index_node(p, of, index, end);
}

static int parse_suffixed(struct parser *p, struct node **out)
{
    int rc = parse_primary(p, out);

    while (rc == 0 && (at_op(p, OP_DOT) || at_op(p, OP_BRACKET)))
        rc = parse_suffix(p, out);
    if (rc == 0 && (*out)->kind == EXPR_META && (*out)->meta == META_HEADER &&
        bytes_is_null((*out)->name))
        return err_set(p->e, LEAT_EINVAL, "$header needs a name: $header.x or $header['x']");
    return rc == 0 && (*out)->kind == EXPR_PATH ? check_path(p, *out) : rc;
}

// --- operators ---

static int parse_unary(struct parser *p, struct node **out)
{
    enum op op = p->token.kind != TOKEN_OP ? OP_NONE : p->token.op == OP_SUB ? OP_NEG : p->token.op;
    uint32_t start = p->token.start;
    struct node *operand, *n;
    int rc;

    if (op != OP_NEG && op != OP_NOT && op != OP_LEN)
        return parse_suffixed(p, out);
    rc = next(p);
    if (rc == 0)
        rc = parse_expr(p, UNARY_POWER, &operand);
    if (rc != 0)
        return rc;
    n = node_new(p, EXPR_UNARY, start, operand->end);
    n->op = op;
    node_args(p, n, &operand, 1);
    *out = n;
    return finish(p, n);
}

static bool is_binary(const struct parser *p)
{
    return p->token.kind == TOKEN_OP && p->token.op >= OP_OR && p->token.op <= OP_POW;
}

// user-id is a difference, and may be meant as the field of that name: then 2 * user-id is a
// product. The text is read once more, with hyphens within names.
static const struct node *with_hyphens(const struct parser *p, const struct node *n,
                                       const struct token *minus)
{
    const uint8_t *text = p->lexer.text.p;
    struct parser again = *p;
    struct node *out;
    struct err ignored = {0};

    if (n->op != OP_SUB || p->lexer.hyphens || type_is_known(p->scope.value) ||
        text[minus->start - 1] == ' ' || minus->end >= p->lexer.text.n ||
        strchr(" \t\n-([", text[minus->end]) != NULL ||
        memchr(text + n->start, '?', n->end - n->start) != NULL)
        return NULL;
    again.e = again.lexer.e = &ignored;
    again.lexer.hyphens = true;
    again.lexer.at = n->start;
    again.lexer.text.n = n->end;
    if (next(&again) != 0 || parse_expr(&again, 0, &out) != 0 || again.token.kind != TOKEN_END)
        return NULL;
    return out;
}

static int parse_binary(struct parser *p, struct node **left)
{
    struct token minus = p->token;
    enum op op = p->token.op;
    struct node *right, *n;
    int rc = next(p);

    if (rc == 0)
        rc = parse_expr(p, powers[op].right, &right);
    if (rc != 0)
        return rc;
    n = node_new(p, EXPR_BINARY, (*left)->start, right->end);
    n->op = op;
    node_args(p, n, (struct node *[]){*left, right}, 2);
    n->alternative = with_hyphens(p, n, &minus);
    *left = n;
    return finish(p, n);
}

// --- SQL's predicates ---

// Tests for one of SQL's words, in upper or lower case.
static bool is_word(const struct token *t, const char *word)
{
    return t->kind != TOKEN_META && bytes_eq_nocase(t->name, word);
}

static bool is_predicate(const struct parser *p)
{
    struct lexer ahead = p->lexer;
    struct err ignored = {0};
    struct token second;

    if (!is_word(&p->token, "not"))
        return is_word(&p->token, "in") || is_word(&p->token, "is");
    ahead.e = &ignored;
    return lexer_next(&ahead, &second) == 0 && is_word(&second, "in");
}

static int incomplete(struct parser *p, const struct token *word)
{
    return err_set_column(p->e, word->start + 1, "incomplete '%.*s' near column %u (%s)",
                          BYTES_FMT(word->name), word->start + 1, meant_by_word(word->name));
}

static int parse_is_null(struct parser *p, struct node **left)
{
    struct token is = p->token;
    int rc = next(p);
    bool is_negated = rc == 0 && is_word(&p->token, "not");

    if (is_negated)
        rc = next(p);
    if (rc != 0 || !is_word(&p->token, "null"))
        return rc != 0 ? rc : incomplete(p, &is);

    struct node *nil = node_new(p, EXPR_CONST, p->token.start, p->token.end);
    struct node *n = node_new(p, EXPR_BINARY, (*left)->start, nil->end);

    nil->value = VALUE_OF_NULL;
    nil->type = type_of_value(&nil->value);
    n->op = is_negated ? OP_NE : OP_EQ;
    node_args(p, n, (struct node *[]){*left, nil}, 2);
    *left = n;
    rc = next(p);
    return rc != 0 ? rc : finish(p, n);
}

static int parse_in(struct parser *p, struct node **left)
{
    struct node **args = arena_alloc(p->arena, ARGS_MAX * sizeof(struct node *));
    struct node *n = node_new(p, EXPR_CALL, (*left)->start, p->token.end);
    struct token in = p->token;
    const char *like;
    int count = 1, rc = next(p);

    if (rc != 0 || !at_op(p, OP_OPEN))
        return rc != 0 ? rc : incomplete(p, &in);
    args[0] = *left;
    rc = next(p);
    if (rc == 0)
        rc = parse_list(p, args, &count, &n->end);
    if (rc != 0)
        return rc;
    n->fn = builtin_find(BYTES_LIT("oneof"), p->arena, &like);
    node_args(p, n, args, count);
    *left = n;
    return finish(p, n);
}

static int parse_not_in(struct parser *p, struct node **left)
{
    int rc = next(p);

    if (rc == 0)
        rc = parse_in(p, left);
    if (rc != 0)
        return rc;

    struct node *n = node_new(p, EXPR_UNARY, (*left)->start, (*left)->end);

    n->op = OP_NOT;
    node_args(p, n, left, 1);
    *left = n;
    return finish(p, n);
}

// Refuses a predicate after a bare `not`, which SQL and Lua would apply to different things.
static int parse_predicate(struct parser *p, bool follows_not, struct node **left)
{
    if (follows_not)
        return err_set_column(p->e, p->token.start + 1,
                              "'not' before '%.*s' is ambiguous near column %u (write a not in "
                              "(...) or a is not null, or add parentheses)",
                              BYTES_FMT(p->token.name), p->token.start + 1);
    if (is_word(&p->token, "is"))
        return parse_is_null(p, left);
    return is_word(&p->token, "in") ? parse_in(p, left) : parse_not_in(p, left);
}

// --- expressions ---

// Everything that binds tighter than `power`.
static int parse_expr(struct parser *p, int power, struct node **out)
{
    bool starts_with_not = at_op(p, OP_NOT);
    int rc;

    if (++p->depth > EXPR_DEPTH_MAX)
        return err_set(p->e, LEAT_EINVAL, "nested deeper than %d", EXPR_DEPTH_MAX);
    rc = parse_unary(p, out);
    while (rc == 0) {
        if (is_binary(p) && powers[p->token.op].left > power)
            rc = parse_binary(p, out);
        else if (powers[OP_EQ].left > power && is_predicate(p))
            rc = parse_predicate(p, starts_with_not, out);
        else
            break;
    }
    p->depth--;
    return rc;
}

int parser_run(struct parser *p, struct node **out)
{
    int rc = next(p);

    if (rc == 0)
        rc = parse_expr(p, 0, out);
    if (rc == 0 && p->token.kind != TOKEN_END)
        rc = unexpected(p);
    if (rc == 0 && p->binds != NULL && p->n_bound < p->binds->n)
        rc = err_set(p->e, LEAT_EINVAL,
                     "too many values: %d given for %d ? (only one expression is allowed here; "
                     "further arguments are the values of its question marks)",
                     p->binds->n, p->n_bound);
    return rc;
}
