// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/field_pairing.h"

#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/record/field_name_index.h"
#include "runtime/schema/protobuf/pb_evolution.h"

enum { SHOWN_BYTES_MAX = 100, SHOWN_SYMBOLS_MAX = 10 };

struct pairing_walker {
    struct arena arena;
    struct hashmap lost; // cached pairing_lost results, as many fields may share an enum
    struct buf path;
    bool by_number; // all schemas are Protobuf, where a field is its number
    pairing_cb *visit;
    void *arg;
};

// A hash index over the child fields of one field_tree node.
struct field_index {
    struct bytes *keys;
    struct name_index index;
};

// The state for matching one field's children with their counterparts in earlier schema versions.
struct level {
    struct arena tmp;
    bool by_record; // match fields by record name too, as a union has several records
    bool by_number;
    struct field_index now, *was;
    bool *kept; // for each field of the previous version: the new schema still has it
};

static void walk_field(struct pairing_walker *w, struct pairing *field);

static bool has_several_records(const struct field_tree *o)
{
    for (size_t i = 1; o != NULL && i < o->n_fields; i++)
        if (!bytes_eq(o->fields[i].record, o->fields[0].record))
            return true;
    return false;
}

static struct bytes key_of(struct level *l, const struct field_tree *field, struct bytes name)
{
    if (l->by_number)
        return bytes_of(&field->number, sizeof field->number);
    if (!l->by_record || field->record.n == 0)
        return name;
    return bytes_str(arena_printf(&l->tmp, "%.*s.%.*s", BYTES_FMT(field->record), BYTES_FMT(name)));
}

static void index_init(struct level *l, struct field_index *r, const struct field_tree *o)
{
    size_t n = o != NULL ? o->n_fields : 0;

    r->keys = arena_alloc(&l->tmp, (n + 1) * sizeof *r->keys);
    name_index_init(&r->index, n, &l->tmp);
    for (size_t i = 0; i < n; i++) {
        r->keys[i] = key_of(l, &o->fields[i], o->fields[i].name);

        uint32_t *place = name_index_slot(&r->index, r->keys, r->keys[i]);
        if (*place == 0)
            *place = (uint32_t)i + 1;
    }
}

// Returns the field's 1-based position, or 0.
static size_t index_find(const struct field_index *r, struct bytes key)
{
    return *name_index_slot(&r->index, r->keys, key);
}

// Finds the counterparts of child `i` of `up` in the earlier versions.
static void find_earlier(struct level *l, const struct pairing *up, size_t i,
                         const struct field_tree **was)
{
    const struct field_tree *field = &up->now->fields[i];

    memset(was, 0, up->n * sizeof(const struct field_tree *));
    for (size_t k = 0; k <= field->n_aliases; k++) {
        struct bytes key = k == 0 ? l->now.keys[i] : key_of(l, field, field->aliases[k - 1]);

        if (k > 0 && index_find(&l->now, key) != 0)
            continue;
        for (size_t v = 0; v < up->n; v++) {
            size_t at = was[v] == NULL ? index_find(&l->was[v], key) : 0;

            if (at != 0)
                was[v] = &up->was[v]->fields[at - 1];
            if (at != 0 && v == 0)
                l->kept[at - 1] = true;
        }
    }
}

static void walk_child(struct pairing_walker *w, const struct pairing *up,
                       const struct field_tree *now, const struct field_tree *const *was)
{
    size_t length = w->path.n;

    buf_append_str(&w->path, length > 0 ? "." : "");
    buf_append_cut(&w->path, (now != NULL ? now : was[0])->name, SHOWN_BYTES_MAX);
    walk_field(w, &(struct pairing){.now = now, .was = was, .n = up->n, .up = up});
    w->path.n = length;
}

static void walk_children(struct pairing_walker *w, const struct pairing *up)
{
    struct level l = {.by_record = has_several_records(up->now), .by_number = w->by_number};
    size_t n_before = up->was[0] != NULL ? up->was[0]->n_fields : 0;

    arena_init(&l.tmp);
    const struct field_tree **was = arena_alloc(&l.tmp, up->n * sizeof(const struct field_tree *));
    l.was = arena_alloc(&l.tmp, up->n * sizeof *l.was);
    l.kept = arena_zalloc(&l.tmp, n_before + 1);
    for (size_t v = 0; v < up->n; v++)
        l.by_record = l.by_record || has_several_records(up->was[v]);
    index_init(&l, &l.now, up->now);
    for (size_t v = 0; v < up->n; v++)
        index_init(&l, &l.was[v], up->was[v]);

    for (size_t i = 0; i < up->now->n_fields; i++) {
        find_earlier(&l, up, i, was);
        walk_child(w, up, &up->now->fields[i], was);
    }
    memset(was, 0, up->n * sizeof(const struct field_tree *));
    for (size_t i = 0; i < n_before && !up->now->abridged; i++) {
        was[0] = &up->was[0]->fields[i];
        if (!l.kept[index_find(&l.was[0], l.was[0].keys[i]) - 1])
            walk_child(w, up, NULL, was);
    }
    arena_deinit(&l.tmp);
}

static void walk_field(struct pairing_walker *w, struct pairing *field)
{
    field->walker = w;
    field->path = buf_cstr(&w->path);
    w->visit(w->arg, field);
    field->path = NULL; // visiting the children may reallocate the path's buffer
    if (field->now == NULL)
        return;
    if (field->now->n_fields > 0 || (field->was[0] != NULL && field->was[0]->n_fields > 0))
        walk_children(w, field);
}

void pairing_walk(const struct schema *const *newest_first, size_t n, const struct schema *next,
                  pairing_cb *visit, void *arg)
{
    struct pairing_walker w = {.visit = visit, .arg = arg};

    if (n == 0)
        return;
    arena_init(&w.arena);
    hashmap_init(&w.lost, random_entropy_u64());
    const struct field_tree **was = arena_alloc(&w.arena, n * sizeof(const struct field_tree *));
    w.by_number = next->source.kind == SCHEMA_PROTOBUF;
    for (size_t v = 0; v < n; v++) {
        was[v] = &pb_counterpart(newest_first[v], next, &w.arena)->tree;
        w.by_number = w.by_number && newest_first[v]->source.kind == SCHEMA_PROTOBUF;
    }
    walk_field(&w, &(struct pairing){.now = &next->tree, .was = was, .n = n});
    buf_deinit(&w.path);
    hashmap_deinit(&w.lost);
    arena_deinit(&w.arena);
}

// --- comparing two field tree nodes ---

void pairing_enums(const struct field_tree *was, const struct field_tree *now,
                   pairing_enum_cb *visit, void *arg)
{
    struct hashmap full, plain; // from a name to the first enum of `now` that reads it

    if (was->n_enums == 0 || now->n_enums == 0 || was->n_enums + now->n_enums == 2) {
        visit(arg, was, now);
        return;
    }
    hashmap_init(&full, random_entropy_u64());
    hashmap_init(&plain, random_entropy_u64());
    for (size_t i = now->n_enums; i-- > 0;) {
        void *e = (void *)(uintptr_t)now->enums[i];

        hashmap_put(&full, bytes_str(now->enums[i]->form), e);
        hashmap_put(&plain, now->enums[i]->name, e);
        for (size_t k = 0; k < now->enums[i]->n_aliases; k++)
            hashmap_put(&plain, now->enums[i]->aliases[k], e);
    }
    for (size_t i = 0; i < was->n_enums; i++) {
        const struct field_tree *old = was->enums[i];
        const struct field_tree *e = hashmap_get(&full, bytes_str(old->form));

        e = e != NULL ? e : hashmap_get(&plain, bytes_str(old->form));
        e = e != NULL ? e : hashmap_get(&plain, old->name);
        if (e != NULL)
            visit(arg, old, e);
    }
    hashmap_deinit(&full);
    hashmap_deinit(&plain);
}

void pairing_put_change(const char *what, struct bytes was, struct bytes now, struct buf *out)
{
    buf_printf(out, "%s ", what);
    buf_append_cut(out, bytes_is_null(was) ? BYTES_LIT("none") : was, SHOWN_BYTES_MAX);
    buf_append_str(out, " → ");
    buf_append_cut(out, bytes_is_null(now) ? BYTES_LIT("none") : now, SHOWN_BYTES_MAX);
}

static void put_lost(const struct field_tree *from, const struct field_tree *to, struct buf *out)
{
    struct name_index kept;
    struct arena tmp;
    size_t n = 0;

    arena_init(&tmp);
    name_index_init(&kept, to->n_symbols, &tmp);
    for (size_t i = 0; i < to->n_symbols; i++)
        *name_index_slot(&kept, to->symbols, to->symbols[i]) = (uint32_t)i + 1;
    for (size_t i = 0; i < from->n_symbols; i++) {
        if (*name_index_slot(&kept, to->symbols, from->symbols[i]) != 0 || ++n > SHOWN_SYMBOLS_MAX)
            continue;
        buf_append_str(out, n > 1 ? ", " : "");
        buf_append_cut(out, from->symbols[i].n > 0 ? from->symbols[i] : BYTES_LIT("\"\""),
                       SHOWN_BYTES_MAX);
    }
    if (n > SHOWN_SYMBOLS_MAX)
        buf_printf(out, " and %zu more", n - SHOWN_SYMBOLS_MAX);
    arena_deinit(&tmp);
}

struct bytes pairing_lost(const struct pairing *field, const struct field_tree *from,
                          const struct field_tree *to)
{
    struct pairing_walker *w = field->walker;
    const struct bytes *lists[2] = {from->symbols, to->symbols};
    struct buf text = BUF_EMPTY;

    if (from->n_symbols == 0)
        return BYTES_NULL;

    char *known = hashmap_get(&w->lost, bytes_of(lists, sizeof lists));
    if (known == NULL) {
        put_lost(from, to, &text);
        known = arena_strdup(&w->arena, buf_cstr(&text));
        hashmap_put(&w->lost, bytes_of(lists, sizeof lists), known);
        buf_deinit(&text);
    }
    return known[0] != 0 ? bytes_str(known) : BYTES_NULL;
}
