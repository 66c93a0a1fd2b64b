// SPDX-License-Identifier: Apache-2.0
//
// Names that outlive a run: the parts of keys (columns of the tables that aggregates feed), after a
// path's last name, and the ids of operators (names of their state).
//
// An id is the path of words from the source: from[telemetry]/by/window/aggregate. where, select
// and the like are left out of the paths of those after them, so that adding one renames no state;
// the second operator with the same path gets "#2". A name pinned by :name replaces the path.
//
// These are the positional ids. In a job with automatic versions, plan.inherited_ids then replaces
// some of them, so that each operator has the id that it has in the running job.
#include "runtime/plan/plan_names.h"

#include "runtime/base/hashmap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_schema_subjects.h"

#include <string.h>
#include <strings.h>

static bool part_taken(const struct plan_node *n, int upto, struct bytes name)
{
    for (int i = 0; i < upto; i++)
        if (bytes_eq(n->by.parts[i].name, name))
            return true;
    return false;
}

static void name_part(struct plan *p, struct plan_node *n, int i)
{
    struct plan_field *f = &n->by.parts[i];
    struct bytes name = BYTES_LIT("key");
    struct bytes base;

    if (!bytes_is_null(f->name))
        return;
    if (f->expr.compiled != NULL)
        (void)expr_is_path(f->expr.compiled, &name);
    if (name.n == 0)
        name = BYTES_LIT("key");
    base = name;
    for (int k = 2; part_taken(n, i, name); k++)
        name = bytes_str(arena_printf(&p->arena, "%.*s_%d", BYTES_FMT(base), k));
    f->name = arena_copy(&p->arena, name);
}

static void key_names_by(struct plan *p, struct plan_node *n, struct plan_node *to)
{
    to->n_key_names = n->by.n;
    to->key_names = arena_alloc(&p->arena, (size_t)n->by.n * sizeof *to->key_names);
    to->key_types = arena_alloc(&p->arena, (size_t)n->by.n * sizeof *to->key_types);
    for (int i = 0; i < n->by.n; i++) {
        to->key_names[i] = (const char *)arena_copy(&p->arena, n->by.parts[i].name).p;
        to->key_types[i] = plan_expr_type(&n->by.parts[i].expr);
    }
}

// The parts of a key that has a schema are its fields. Any other value is one part, called key.
static void key_names_of_schema(struct plan *p, struct plan_node *n)
{
    const struct field_tree *o = &n->source.key_schema.subject->schema->tree;
    size_t count = o->n_fields > 0 ? o->n_fields : 1;

    n->n_key_names = (int)count;
    n->key_names = arena_alloc(&p->arena, count * sizeof *n->key_names);
    n->key_types = arena_alloc(&p->arena, count * sizeof *n->key_types);
    for (size_t i = 0; i < count; i++) {
        const struct field_tree *part = o->n_fields > 0 ? &o->fields[i] : o;

        n->key_names[i] = part != o ? (const char *)arena_copy(&p->arena, part->name).p : "key";
        n->key_types[i] = part->type;
    }
}

static void key_take(struct plan *p, struct plan_node *n, const struct plan_node *from, bool first)
{
    const struct type **both;

    if (first) {
        n->n_key_names = from->n_key_names;
        n->key_names = from->key_names;
        n->key_types = from->key_types;
        return;
    }
    both = arena_alloc(&p->arena, ((size_t)n->n_key_names + 1) * sizeof *both);
    for (int i = 0; i < n->n_key_names; i++)
        both[i] = type_either(n->key_types[i], from->key_types[i], &p->arena);
    n->key_types = both;
}

static bool is_bytes_and_integer(const struct type *a, const struct type *b)
{
    return a != NULL && b != NULL && a->kind == TYPE_BYTES && b->kind == TYPE_INTEGER;
}

// A join matches an integer with its text, but never with bytes. Only a job with subjects is
// refused for that, since others have always loaded.
static int keys_can_meet(struct plan *p, const struct plan_node *n, const struct plan_node *other,
                         struct err *e)
{
    for (int i = 0; i < n->n_key_names && !plan_node_has(n, TRAIT_MERGES); i++) {
        const struct type *a = n->key_types[i], *b = other->key_types[i];

        if ((is_bytes_and_integer(a, b) || is_bytes_and_integer(b, a)) && plan_has_ids(p))
            return plan_reject(p, n->line, e,
                               "in %s: of the keys %s and %s, one is bytes and one an integer, "
                               "so they are never equal: convert the integer, as in "
                               ":by \"text(id)\"",
                               plan_node_word(n), n->key_names[i], other->key_names[i]);
    }
    return 0;
}

int plan_key_names(struct plan *p, struct plan_node *n, struct err *e)
{
    bool of_table = n->kind == NODE_CHANGES && n->changes.name != NULL; // the table's key, unnamed

    for (int i = 0; i < n->n_inputs && !of_table; i++) {
        struct plan_node *from = &p->nodes[n->inputs[i].node];
        struct plan_node got = *n;

        if (from->kind == NODE_BY)
            key_names_by(p, from, &got);
        else
            key_take(p, &got, from, true);
        if (i > 0 && (got.n_key_names == 0) != (n->n_key_names == 0))
            return plan_reject(p, n->line, e,
                               "in %s: one stream has the plain keys of its topic, and another has "
                               "keys from :by or key_schema: give each its key with :by, such as "
                               ":by \"id\"",
                               plan_node_word(n));
        if (i > 0 && got.n_key_names != n->n_key_names)
            return plan_reject(p, n->line, e,
                               "in %s: the input streams have keys of %d and %d parts: give them "
                               "matching keys with :by",
                               plan_node_word(n), n->n_key_names, got.n_key_names);

        int rc = i > 0 ? keys_can_meet(p, n, &got, e) : 0;
        if (rc != 0)
            return rc;
        key_take(p, n, &got, i == 0);
    }
    if (n->kind == NODE_SOURCE && n->source.key_schema.subject != NULL)
        key_names_of_schema(p, n);
    if (n->kind == NODE_BY)
        for (int i = 0; i < n->by.n; i++)
            name_part(p, n, i);
    return 0;
}

// Columns of a table, unlike fields, do not differ by case.
static bool same_field(const struct plan_node *n, const char *name, struct bytes other)
{
    if (n->n_outs[OUT_MAIN] == 0 || n->aggregate.window.kind == WINDOW_LAST)
        return bytes_eq_str(other, name);
    return strlen(name) == other.n && strncasecmp(name, (const char *)other.p, other.n) == 0;
}

static bool field_taken(const struct plan_node *n, const char *name, const char **keys, int n_keys)
{
    bool taken = n->aggregate.window.kind != WINDOW_NONE &&
                 (same_field(n, name, BYTES_LIT("window_start")) ||
                  same_field(n, name, BYTES_LIT("window_end")));

    for (int i = 0; i < n->aggregate.n; i++)
        taken = taken || same_field(n, name, n->aggregate.aggs[i].name);
    for (int i = 0; i < n_keys; i++)
        taken = taken || same_field(n, name, bytes_str(keys[i]));
    return taken;
}

const char **plan_key_fields(const struct plan_node *aggregate, struct arena *a)
{
    const struct plan_node *n = aggregate;
    int count = n->n_key_names > 0 ? n->n_key_names : 1;
    const char **names = arena_alloc(a, (size_t)count * sizeof *names);

    for (int i = 0; i < count; i++)
        names[i] = n->n_key_names > 0 ? n->key_names[i] : "key";
    for (int i = 0; i < count; i++) {
        const char *name = names[i];

        // A new name must differ from the names of the later parts too.
        for (int k = 2; field_taken(n, name, names, k == 2 ? i : count); k++)
            name = arena_printf(a, "%s_%d", names[i], k);
        names[i] = name;
    }
    return names;
}

static int give_id(struct plan *p, struct plan_node *n, struct hashmap *used, const char **paths,
                   struct err *e)
{
    const char *id = n->name;

    if (id == NULL) {
        const char *word = n->word->id != NULL ? n->word->id(p, n) : n->word->name;
        bool starts = n->n_inputs == 0 || (n->kind == NODE_CHANGES && n->changes.name != NULL);
        const char *base =
            starts ? word : arena_printf(&p->arena, "%s/%s", paths[n->inputs[0].node], word);
        id = base;
        for (int k = 2; hashmap_get(used, bytes_str(id)) != NULL; k++)
            id = arena_printf(&p->arena, "%s#%d", base, k);
    } else if (hashmap_get(used, bytes_str(id)) != NULL) {
        return plan_reject(p, n->line, e, "in %s: the name \"%s\" is already in use",
                           plan_node_word(n), id);
    }
    n->id = id;
    hashmap_put(used, bytes_str(id), n);
    // paths[i] is what the ids of the readers of node i start with.
    paths[n - p->nodes] =
        n->name == NULL && plan_node_has(n, TRAIT_STATELESS) ? paths[n->inputs[0].node] : id;
    return 0;
}

void plan_inherited_id_append(struct buf *ids, const char *positional, const char *inherited)
{
    buf_append(ids, positional, strlen(positional) + 1);
    buf_append(ids, inherited, strlen(inherited) + 1);
}

// Removes the first id from `rest`. Returns BYTES_NULL if the id is empty or has no end.
static struct bytes take_id(struct bytes *rest)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->p, 0, rest->n) : NULL;

    if (end == NULL || end == rest->p)
        return BYTES_NULL;
    struct bytes id = bytes_of(rest->p, (size_t)(end - rest->p));

    *rest = bytes_of(end + 1, rest->n - id.n - 1);
    return id;
}

// Applies plan.inherited_ids, and returns whether they are valid. `used` maps the positional ids
// to their nodes. The engine finds the sources of entities by their ids, so those cannot change.
static bool inherit_ids(struct plan *p, struct hashmap *used)
{
    struct plan_node **heirs = arena_alloc(&p->arena, (size_t)p->n_nodes * sizeof *heirs);
    int n_heirs = 0;

    for (struct bytes rest = p->inherited_ids; rest.n > 0;) {
        struct bytes positional = take_id(&rest), inherited = take_id(&rest);
        struct plan_node *n = bytes_is_null(inherited) ? NULL : hashmap_remove(used, positional);

        if (n == NULL || plan_is_entity_source(n))
            return false;
        n->id = (const char *)arena_copy(&p->arena, inherited).p;
        heirs[n_heirs++] = n;
    }
    for (int i = 0; i < n_heirs; i++)
        if (hashmap_put(used, bytes_str(heirs[i]->id), heirs[i]) != NULL)
            return false;
    return true;
}

int plan_pass_names(struct plan *p, struct err *e)
{
    const char **paths = arena_alloc(&p->arena, (size_t)p->n_nodes * sizeof *paths);
    struct hashmap used;
    int rc = 0;

    hashmap_init(&used, 0);
    for (int i = 0; i < p->n_nodes && rc == 0; i++) {
        rc = give_id(p, &p->nodes[i], &used, paths, e);
    }
    if (rc == 0 && !inherit_ids(p, &used))
        rc = plan_reject(p, p->line, e,
                         "the operator ids that are stored with this code are damaged, or belong "
                         "to other code: deploy the job file again");
    hashmap_deinit(&used);
    return rc;
}

struct bytes plan_expr_path(const struct plan_expr *x)
{
    bool is_path =
        x->compiled != NULL && expr_is_path(x->compiled, NULL) && expr_paths(x->compiled) == 1;

    return is_path ? expr_path(x->compiled, 0) : BYTES_NULL;
}
