// SPDX-License-Identifier: Apache-2.0
//
// Finds which fields of its registry schemas a job uses (plan_schema_subjects.h), and describes the
// types of those fields for the job's fingerprint.
//
// A source's top-level field can be used only up to the first node that builds a new value. A
// nested field may be copied into the new value, so any downstream node may use it.
#include "runtime/plan/plan_passes.h"

#include "runtime/expr/expr.h"
#include "runtime/expr/operand_fields.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/schemas/plan_protobuf.h"

enum reach { UNREACHED, NESTED_ONLY, WHOLE_RECORD };
// Whether all fields of the source's record are in a node's value, even those that nothing names.
enum copy { COPY_NONE, COPY_ORIGINAL, COPY_DECODED };

struct search {
    struct plan *plan;
    struct plan_uses *uses;
    const struct type *record;
    struct plan_node *node; // the node that is being searched
    enum reach reach;       // the part of the record that reaches the node
    bool forwards_record;   // the node may forward the whole record in its new value
    enum copy copy;         // of the node's input
    bool copies_record;     // a function of the node returns or emits the record
    struct bytes path;      // the path of an expression, while it is being searched
    bool is_for_fingerprint;
    const struct plan_node *source; // NULL unless copies are searched
    struct buf text;
};

// --- field names ---

static size_t count_fields(const struct field_tree *o)
{
    size_t n = o->n_fields;

    for (size_t i = 0; i < o->n_fields; i++)
        n += count_fields(&o->fields[i]);
    return n;
}

static void list_fields(const struct field_tree *o, struct plan_uses *u)
{
    for (const struct field_tree *f = o->fields; f < o->fields + o->n_fields; f++) {
        uint32_t *place = name_index_slot(&u->index, u->names, f->name);

        if (*place == 0) {
            u->names[u->n++] = f->name;
            *place = (uint32_t)u->n;
        }
        list_fields(f, u);
    }
}

static void uses_init(struct plan *p, struct plan_subject *s)
{
    size_t n = count_fields(&s->schema->tree);

    name_index_init(&s->uses.index, n, &p->arena);
    s->uses.names = arena_alloc(&p->arena, (n + 1) * sizeof *s->uses.names);
    s->uses.uses = arena_zalloc(&p->arena, (n + 1) * sizeof *s->uses.uses);
    s->uses.taken = arena_zalloc(&p->arena, (n + 1) * sizeof *s->uses.taken);
    list_fields(&s->schema->tree, &s->uses);
}

// --- uses ---

// Returns 1 + the index of the name, or 0 if no such field reaches the node.
static uint32_t number_of(const struct search *x, struct bytes name)
{
    if (x->reach == NESTED_ONLY && type_member(x->record, name) != NULL)
        return 0;
    return *name_index_slot(&x->uses->index, x->uses->names, name);
}

static void mark_taken(struct search *x, struct bytes name)
{
    uint32_t number = number_of(x, name);

    if (number > 0 && !x->is_for_fingerprint)
        x->uses->taken[number - 1] = true;
}

static void mark_all_taken(struct search *x)
{
    for (size_t i = 0; x->copy != COPY_NONE && i < x->uses->n; i++)
        mark_taken(x, x->uses->names[i]);
}

static bool is_name_char(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
           c >= 0x80;
}

// Returns whether the text contains the name as a whole word. If is_code is set, the text is a
// serialized Lua function, in which a name preceded by its binary length also matches.
static bool contains_name(struct bytes text, struct bytes name, bool is_code)
{
    const uint8_t *end = text.p + text.n;

    for (const uint8_t *at = text.p;
         name.n > 0 && (at = memmem(at, (size_t)(end - at), name.p, name.n)) != NULL; at++) {
        bool starts = at == text.p || !is_name_char(at[-1]);
        bool counted = is_code && (size_t)(at - text.p) >= sizeof name.n &&
                       memcmp(at - sizeof name.n, &name.n, sizeof name.n) == 0;

        if (counted || (starts && (at + name.n == end || !is_name_char(at[name.n]))))
            return true;
    }
    return false;
}

// Returns whether the path only passes through the field, as `a.b` does through `a`.
static bool passes_through(struct bytes path, struct bytes name)
{
    const uint8_t *dot = path.n > 0 ? memrchr(path.p, '.', path.n) : NULL;

    return dot != NULL &&
           !contains_name(bytes_of(dot, (size_t)(path.p + path.n - dot)), name, false);
}

static void mark_used(struct search *x, struct bytes name, int line, bool forwarded)
{
    uint32_t number = number_of(x, name);

    if (number == 0)
        return;
    if (!passes_through(x->path, name))
        mark_taken(x, name);

    struct plan_use *use = &x->uses->uses[number - 1];
    if (use->node == NULL || (use->forwarded && !forwarded))
        *use = (struct plan_use){x->node, line, forwarded};
}

static void mark_names_in(struct search *x, struct bytes text, int line, bool is_code)
{
    for (size_t i = 0; i < x->uses->n && text.n > 0; i++)
        if (contains_name(text, x->uses->names[i], is_code))
            mark_used(x, x->uses->names[i], line, false);
}

// Stored fingerprints also have the types of fields whose names occur in a function's description
// by accident, as `word` does in most. Nothing else depends on those fields.
static void search_description(struct search *x, struct fn *f)
{
    buf_clear(&x->text);
    f->ops->fingerprint(f, &x->text);
    mark_names_in(x, buf_bytes(&x->text), x->node->line, true);
}

// A constant may be SQL, so each of its words counts.
static void search_fn(void *arg, struct fn *f)
{
    struct search *x = arg;
    const struct name_set *constants = &fn_facts(f)->constants;

    x->forwards_record = true;
    if (x->is_for_fingerprint) {
        search_description(x, f);
        return;
    }
    x->copies_record = x->copies_record || fact_may(fn_facts(f)->forwards_record);
    if (fn_facts(f)->fields_read.is_open)
        mark_all_taken(x);
    for (size_t i = 0; i < constants->n; i++)
        mark_names_in(x, constants->names[i], x->node->line, false);
    for (size_t i = 0; constants->is_open && i < x->uses->n; i++)
        mark_used(x, x->uses->names[i], x->node->line, false);
}

// Marks the fields that an expression uses. Reads of $old and $value are not compiled to paths, so
// the whole text of such an expression is searched.
static int search_expr(void *arg, struct plan_expr *expr)
{
    struct search *x = arg;

    if (expr->fn != NULL)
        search_fn(x, expr->fn);
    if (expr->compiled == NULL)
        return 0;
    for (int i = 0; i < expr_paths(expr->compiled); i++) {
        x->path = expr_path(expr->compiled, i);
        mark_names_in(x, x->path, expr->line, false);
    }
    x->path = BYTES_NULL;
    if (expr_names_meta(expr->compiled, "$value"))
        mark_all_taken(x);
    if (expr_names_meta(expr->compiled, "$value") || expr_reads_old(expr->compiled)) {
        mark_names_in(x, bytes_str(expr->text), expr->line, false);
        x->forwards_record = true;
    }
    return 0;
}

static void mark_fields(struct search *x, const struct type *t, bool required_only)
{
    for (size_t i = 0; t != NULL && i < t->n_fields; i++)
        if (!required_only || !t->fields[i].type->optional)
            mark_used(x, t->fields[i].name, x->node->line, required_only);
}

// An output publishes fields that nothing names. Only a plain `to` can keep the original bytes.
static void search_output(struct search *x)
{
    const struct plan_node *n = x->node;
    const struct type *t = plan_node_schema(n, 0)->type;

    mark_fields(x, t, true);
    for (size_t i = 0; t != NULL && i < t->n_fields; i++)
        mark_taken(x, t->fields[i].name);
    if (t == NULL && (x->copy == COPY_DECODED || n->kind != NODE_TO || n->to.has_format))
        mark_all_taken(x);
}

static void search_node(struct search *x)
{
    struct plan_node *n = x->node;

    (void)plan_node_exprs(n, search_expr, x);
    plan_node_fns(n, search_fn, x);
    if (n->kind != NODE_SOURCE && plan_node_schema(n, 0) != NULL)
        search_output(x);
    if (n->kind == NODE_INTO && n->into.n == 0 && n->into.table >= 0)
        mark_fields(x, x->plan->tables[n->into.table].row, false);
    if (plan_postgres_append(n) != NULL)
        mark_names_in(x, bytes_str(plan_postgres_append(n)->columns), n->line, false);
    // A Lua function may write the record to any table, so all column names count as used.
    for (int t = 0; t < x->plan->n_tables && plan_node_has_fn(n); t++)
        if (x->plan->tables[t].aggregate < 0)
            mark_fields(x, x->plan->tables[t].row, false);
}

// --- copies ---

static void mark_copied(struct search *x, const struct lineage_origin *o)
{
    struct plan_uses *u = x->uses;

    for (; o != NULL; o = o->next) {
        if (o->node != x->source || o->derivation != DERIVED_COPY || bytes_is_null(o->field))
            continue;

        uint32_t number =
            *name_index_slot(&u->index, u->names, bytes_is_null(o->leaf) ? o->field : o->leaf);
        if (number > 0 && u->copied == NULL)
            u->copied = arena_zalloc(&x->plan->arena, u->n * sizeof *u->copied);
        if (number > 0)
            u->copied[number - 1] = true;
    }
}

static void mark_published(struct search *x, struct bytes field)
{
    if (!bytes_is_null(field))
        mark_copied(x, lineage_of_field(x->plan, x->node, field, &x->plan->arena));
}

static void mark_published_moves(void *arg, struct fn *f)
{
    for (size_t i = 0; i < fn_facts(f)->n_moves; i++)
        mark_published(arg, fn_facts(f)->moves[i].to);
}

// Tests whether the node encodes all fields of its input again, without a schema.
static bool publishes_all_fields(const struct search *x)
{
    const struct plan_node *n = x->node;
    const struct plan_schema *s = n->kind != NODE_SOURCE ? plan_node_schema(n, 0) : NULL;

    return s != NULL && s->type == NULL &&
           (x->copy != COPY_ORIGINAL || n->kind != NODE_TO || n->to.has_format);
}

static void search_copies(struct search *x)
{
    struct plan *p = x->plan;
    const struct plan_node *n = x->node;

    for (size_t i = 0; i < n->effects->n_uses; i++) {
        const struct field_use *use = &n->effects->uses[i];

        if (use->role != ROLE_COLUMN)
            continue;
        mark_copied(x, lineage_of_use(p, n, use, &p->arena));
        x->uses->copies_record |= x->copy != COPY_NONE && use->expr != NULL &&
                                  use->expr->text != NULL && strcmp(use->expr->text, "$value") == 0;
    }
    for (int t = 0; t < p->n_tables; t++)
        for (size_t i = 0; p->tables[t].row != NULL && i < p->tables[t].row->n_fields; i++)
            mark_copied(x, lineage_of_stored(p, n, t, p->tables[t].row->fields[i].name, &p->arena));
    if (!publishes_all_fields(x))
        return;
    x->uses->copies_record |= x->copy != COPY_NONE;
    for (struct plan_node *m = p->nodes; m < n; m++) { // any other field has its name from a node
        for (size_t i = 0; i < m->effects->n_writes; i++)
            mark_published(x, m->effects->writes[i].name);
        plan_node_fns(m, mark_published_moves, x);
    }
}

static void search_from(struct search *x, int source)
{
    struct plan *p = x->plan;
    enum reach *gets = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *gets);
    enum reach *gives = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *gives);
    enum copy *copies = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *copies);

    gets[source] = WHOLE_RECORD;
    for (int i = source; i < p->n_nodes; i++) {
        struct plan_node *n = x->node = &p->nodes[i];

        x->copy = i == source ? COPY_ORIGINAL : COPY_NONE;
        for (const struct plan_input *in = n->inputs; in < n->inputs + n->n_inputs; in++) {
            enum reach r = in->port == OUT_LATE ? gets[in->node] : gives[in->node];
            enum copy c =
                in->port == OUT_LATE && r == WHOLE_RECORD ? COPY_DECODED : copies[in->node];

            gets[i] = r > gets[i] ? r : gets[i];
            x->copy = c > x->copy ? c : x->copy;
        }
        if (gets[i] == UNREACHED)
            continue;
        x->reach = gets[i];
        x->forwards_record = plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS);
        x->copies_record = plan_node_has(n, TRAIT_KEEPS_FIELDS);
        search_node(x);
        if (x->source != NULL && !x->is_for_fingerprint)
            search_copies(x);
        if (i == source || plan_node_has(n, TRAIT_SAME_VALUE))
            copies[i] = x->copy;
        else if (x->copies_record && x->copy != COPY_NONE)
            copies[i] = COPY_DECODED;
        gives[i] = x->forwards_record ? gets[i] : NESTED_ONLY;
    }
}

// --- fingerprint input ---

static void describe_type(const struct field_tree *o, const struct plan_uses *u, struct buf *out);

static void print_fields(const struct field_tree *o, const struct plan_uses *u, struct buf *out)
{
    struct bytes last = BYTES_NULL;

    buf_append_byte(out, '{');
    for (;;) { // sort by name, so that field order does not affect the fingerprint
        const struct field_tree *next = NULL;

        for (const struct field_tree *f = o->fields; f < o->fields + o->n_fields; f++) {
            const struct plan_use *use =
                &u->uses[*name_index_slot(&u->index, u->names, f->name) - 1];

            if (use->node != NULL && !use->forwarded &&
                (bytes_is_null(last) || bytes_cmp(f->name, last) > 0) &&
                (next == NULL || bytes_cmp(f->name, next->name) < 0))
                next = f;
        }
        if (next == NULL)
            break;
        buf_printf(out, "%s%.*s = ", bytes_is_null(last) ? "" : ", ", BYTES_FMT(next->name));
        describe_type(next, u, out);
        last = next->name;
    }
    buf_append_byte(out, '}');
}

// Appends a description of a type for the fingerprint. A decimal's precision and a time's unit are
// left out, because they do not affect the values that a job sees.
static void describe_type(const struct field_tree *o, const struct plan_uses *u, struct buf *out)
{
    static const char *const traits[] = {FIELD_TRAIT_NAMES};
    const struct type *t = o->type;

    for (; t->kind == TYPE_ARRAY; t = t->element)
        buf_append_str(out, "list of ");
    if (t->kind == TYPE_OBJECT || o->n_fields > 0)
        print_fields(o, u, out);
    else
        buf_append_str(out, type_kind_name(t->kind));
    if (t->precision > 0)
        buf_printf(out, "(%d)", t->scale);
    if (!bytes_is_null(o->fallback) && !bytes_eq_str(o->fallback, "null"))
        buf_printf(out, " default %.*s", BYTES_FMT(o->fallback));
    for (int i = 0; i < FIELD_TRAITS; i++)
        if (!bytes_is_null(o->traits[i]))
            buf_printf(out, " %s %.*s", traits[i], BYTES_FMT(o->traits[i]));
}

static void find_uses(struct plan *p, int source, struct plan_schema *s, bool is_key)
{
    struct plan_uses *uses = &s->subject->uses;
    struct search x = {.plan = p, .uses = uses, .record = s->type};

    uses_init(p, s->subject);
    for (size_t i = 0; i < uses->n && is_key; i++)
        uses->uses[i] = (struct plan_use){.node = &p->nodes[source], .line = p->nodes[source].line};

    struct plan_uses hashed = *uses;
    if (!is_key) {
        if (plan_schema_is_subject(s) && strcmp(s->written, s->name) == 0)
            x.source = &p->nodes[source];
        search_from(&x, source);
        hashed.uses = arena_zalloc(&p->arena, (uses->n + 1) * sizeof *hashed.uses);
        x.uses = &hashed;
        x.is_for_fingerprint = true;
        search_from(&x, source);
    }
    buf_clear(&x.text);
    if (s->subject->schema->source.kind == SCHEMA_PROTOBUF)
        plan_protobuf_meaning(s, &p->arena, &x.text);
    describe_type(&s->subject->schema->tree, &hashed, &x.text);
    s->meaning = arena_move_str(&p->arena, &x.text);
}

void plan_pass_uses(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        for (int k = 0; k < PLAN_SCHEMAS && p->nodes[i].kind == NODE_SOURCE; k++)
            if (plan_node_schema(&p->nodes[i], k)->subject != NULL)
                find_uses(p, i, plan_node_schema(&p->nodes[i], k), k == 1);
}
