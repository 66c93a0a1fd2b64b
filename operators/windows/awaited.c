// SPDX-License-Identifier: Apache-2.0
#include "operators/windows/awaited.h"

#define KEYS_MAX 2048                  // groups whose rows are read together
#define RECORDS_ROOM_MAX (1024 * 1024) // more room for records than this is freed after a step

// The size of a step is bounded by memory, so the next two structs have no padding.
struct kept_arg {
    uint8_t type, flags, scale; // VALUE_LAZY stands for every value that is a copy
    union {
        int64_t bits;             // the content of a plain value
        const struct value *copy; // any other value, in the arena
    } __attribute__((packed));
} __attribute__((packed));

// A record that has to be counted again when its group's row has been read. Records are numbered
// from 1 and only appended. One that fails is left where it is: undo takes it out of its group's
// list by restoring group.kept.
struct kept_record {
    uint32_t link; // the number of the group's previous record, or 0; count_anew reverses the list
    int64_t time;
    struct kept_arg args[];
} __attribute__((packed));

static size_t record_size(const struct aggregate *g)
{
    return sizeof(struct kept_record) + (size_t)g->r.f.n_args * sizeof(struct kept_arg);
}

static struct kept_record *record_at(const struct aggregate *g, uint32_t number)
{
    DEBUG_ASSERT(number > 0 && number * record_size(g) <= g->awaited.records.n);
    return (struct kept_record *)(g->awaited.records.p + (number - 1) * record_size(g));
}

// Whether a value is complete with the first 64 bits of its union.
static bool is_plain(const struct value *v)
{
    return v->type <= VALUE_FLOAT || (v->type == VALUE_DECIMAL && v->high == 0);
}

static struct kept_arg arg_keep(const struct value *v, struct arena *arena)
{
    struct kept_arg a = {.type = v->type, .flags = v->flags, .scale = v->scale, .bits = v->i};

    if (!is_plain(v)) {
        struct value *copy = arena_alloc(arena, sizeof(*copy));

        *copy = value_copy(v, arena);
        a.copy = copy;
        a.type = VALUE_LAZY;
    }
    return a;
}

static struct value arg_value(struct kept_arg a)
{
    if (a.type == VALUE_LAZY)
        return *a.copy;
    return (struct value){.type = a.type, .flags = a.flags, .scale = a.scale, .i = a.bits};
}

bool awaited_may(const struct aggregate *g, const struct group_window *w)
{
    return !w->complete && g->ttl_ms == 0 && !g->of_rows && g->op.node->n_outs[OUT_CHANGES] == 0 &&
           !run_is_careful(g->op.run);
}

struct group *awaited_add(struct aggregate *g, struct group_window *w, uint64_t hash)
{
    struct group *group = group_add(&g->groups, w, buf_bytes(&g->r.key), hash);

    group->flags = GROUP_AWAITED;
    group_list(&g->groups, w, group);
    g->awaited.n++;
    return group;
}

void awaited_keep(struct aggregate *g, struct group *group, int64_t time)
{
    struct buf *records = &g->awaited.records;
    size_t size = record_size(g), number = records->n / size + 1;
    struct kept_record *c;

    ASSERT(number <= UINT32_MAX);
    buf_reserve(records, size);
    records->n += size;
    c = record_at(g, (uint32_t)number);
    c->link = group->kept;
    c->time = time;
    for (int i = 0; i < g->r.f.n_args; i++)
        c->args[i] = arg_keep(&g->r.f.args[i], &g->awaited.arena);
    group->kept = (uint32_t)number;
}

// --- reading ---

struct reading {
    struct aggregate *g;
    struct group **groups; // the group of each key that is read
    struct value *args;    // room for the arguments of one record
    struct err *err;
};

// Turns the list that ends with record `last` around, and returns the number of its first record.
static uint32_t reverse(const struct aggregate *g, uint32_t last)
{
    uint32_t first = 0;

    while (last != 0) {
        struct kept_record *c = record_at(g, last);
        uint32_t previous = c->link;

        c->link = first;
        first = last;
        last = previous;
    }
    return first;
}

static int count_anew(const struct reading *r, struct group *group)
{
    struct aggregate *g = r->g;
    int rc = 0;

    for (uint32_t next = reverse(g, group->kept); next != 0 && rc == 0;) {
        const struct kept_record *c = record_at(g, next);

        for (int i = 0; i < g->r.f.n_args; i++)
            r->args[i] = arg_value(c->args[i]);
        rc = functions_add(&g->r.f, group->acc, r->args, c->time, r->err);
        next = c->link;
    }
    group->flags |= GROUP_DIRTY;
    return rc;
}

// If the key has no row, what was counted from zero is the whole group.
static int read_row(void *arg, int i, struct bytes blob)
{
    struct reading *r = arg;
    struct aggregate *g = r->g;
    struct group *group = r->groups[i];
    int rc;

    group->flags &= ~(uint32_t)GROUP_AWAITED;
    if (bytes_is_null(blob))
        return 0;
    functions_drop(&g->r.f, group->acc);
    group->flags = 0;
    memset(group->acc, 0, g->r.f.bytes);
    rc = aggregate_unpack(g, group, blob, r->err);
    return rc < 0 ? rc : count_anew(r, group);
}

static int read_groups(struct aggregate *g, const struct group_window *w, struct group **groups,
                       int n, struct err *e)
{
    const struct states_ops *ops = run_states(g->op.run)->ops;
    struct reading r = {.g = g, .groups = groups, .err = e};
    struct run *undo = g->r.f.env.run;
    struct state_key *keys;
    int rc;

    if (n == 0)
        return 0;
    arena_reset(&g->r.arena);
    r.args = arena_alloc(&g->r.arena, (size_t)(g->r.f.n_args + 1) * sizeof(*r.args));
    keys = arena_zalloc(&g->r.arena, (size_t)n * sizeof(*keys));
    for (int i = 0; i < n; i++) {
        struct bytes exact = group_exact(groups[i]);

        if (exact.n > 0) // read_row frees the group's own copy
            exact = arena_copy(&g->r.arena, exact);
        keys[i].window = w->start;
        keys[i].parts = results_row_parts(&g->r, group_key(groups[i]), exact);
    }
    g->r.f.env.run = NULL; // this is no record's work, so nothing is undone
    rc = ops->get_many(g->r.state, keys, n, read_row, &r, e);
    g->r.f.env.run = undo;
    return rc;
}

int awaited_read(struct aggregate *g, const struct group_window *w,
                 const struct keysort_item *items, size_t n, struct err *e)
{
    struct group *groups[KEYS_MAX];
    int k = 0, rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++) {
        struct group *group = items[i].what;

        if (group->flags & GROUP_AWAITED)
            groups[k++] = group;
        if (k < KEYS_MAX)
            continue;
        rc = read_groups(g, w, groups, k, e);
        k = 0;
    }
    return rc < 0 ? rc : read_groups(g, w, groups, k, e);
}

size_t awaited_collect(struct aggregate *g, struct group_window *w, const struct keysort_item **out)
{
    for (size_t i = g->awaited.n > 0 ? w->n_dirty : 0; i-- > 0;)
        if (w->dirty[i]->flags == GROUP_AWAITED)
            group_remove_listed(&g->groups, w, i, aggregate_hash(group_key(w->dirty[i])));
    return groups_collect(&g->groups, w, true, out);
}

int awaited_read_all(struct aggregate *g, struct group_window *w, struct err *e)
{
    const struct keysort_item *items;
    size_t n;

    if (g->awaited.n == 0)
        return 0;
    n = awaited_collect(g, w, &items);
    return awaited_read(g, w, items, n, e);
}

// --- the end ---

size_t awaited_bytes(const struct aggregate *g)
{
    return g->awaited.arena.used + g->awaited.records.n;
}

void awaited_clear(struct aggregate *g)
{
    if (g->awaited.records.cap > RECORDS_ROOM_MAX)
        buf_deinit(&g->awaited.records);
    buf_clear(&g->awaited.records);
    g->awaited.n = 0;
    arena_reset(&g->awaited.arena);
}

void awaited_deinit(struct aggregate *g)
{
    buf_deinit(&g->awaited.records);
    arena_deinit(&g->awaited.arena);
}
