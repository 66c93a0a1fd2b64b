// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/debezium_columns.h"

#include "runtime/engine/input/debezium_entry.h"
#include "runtime/plan/effects/lineage.h"

struct used_column {
    struct bytes name;
    uint64_t table; // with `was_seen`: the table whose row last had the column
    bool was_seen, is_lost;
    bool is_replaced; // it vanished when another used column appeared
    struct used_column *next;
};

static void list_used(struct debezium_columns *c, const struct plan *p,
                      const struct plan_node *source, struct arena *a)
{
    bool is_unknown;

    c->is_open = true;
    for (const struct lineage_used *x = lineage_used_fields(p, source, &is_unknown, a); x != NULL;
         x = x->next) {
        struct used_column *u = c->used;

        while (u != NULL && !bytes_eq(u->name, x->field))
            u = u->next;
        if (u != NULL)
            continue;
        u = arena_alloc(&c->arena, sizeof *u);
        *u = (struct used_column){.name = arena_copy(&c->arena, x->field), .next = c->used};
        c->used = u;
    }
}

static bool has_column(struct bytes json, struct bytes name, struct arena *a)
{
    struct value row, v;

    return json.n > 0 && value_decode(FORMAT_JSON, json, a, &row, NULL) == 0 &&
           value_member_token(&row, name, a, &v, NULL) == 0 && v.type != VALUE_MISSING;
}

// Returns whether the row has a used column that is new.
static bool compare(struct debezium_columns *c, const struct debezium_change *change,
                    struct bytes before, struct arena *a)
{
    bool has_new = false;

    for (struct used_column *u = c->used; u != NULL; u = u->next) {
        bool has = has_column(change->row, u->name, a);
        bool had =
            (u->was_seen && u->table == change->position.table) || has_column(before, u->name, a);

        has_new = has_new || (has && !had);
        u->is_lost = !has && had;
        if (has || had) {
            u->was_seen = true;
            u->table = change->position.table;
        }
    }
    return has_new;
}

void debezium_columns_check(struct debezium_columns *c, const struct plan *p,
                            const struct plan_node *source, const struct event *ev,
                            struct bytes stored, struct arena *a)
{
    struct debezium_entry before = {0};

    if (c->is_open && c->shape == ev->change->shape && (c->has_compared || stored.n == 0))
        return;
    if (!c->is_open)
        list_used(c, p, source, a);
    if (stored.n > 0 && debezium_entry_decode(stored, &before, &(struct err){0}) != 0)
        before.json = BYTES_NULL;
    c->shape = ev->change->shape;
    c->has_compared = stored.n > 0;
    c->warning.kind = NULL;

    bool is_prepared = compare(c, ev->change, before.json, a); // it also uses the new name
    for (struct used_column *u = c->used; u != NULL; u = u->next) {
        u->is_replaced = u->is_replaced || (u->is_lost && is_prepared);
        if (!u->is_lost || u->is_replaced)
            continue;
        condition_set(&c->warning, CODE("field-missing"), 0,
                      "%.90s/%d@%lld no longer has the column %.*s, so the job gets nil for it. If "
                      "it was renamed or dropped, restore it or change the job",
                      source->source.topic, ev->partition, (long long)ev->offset,
                      BYTES_FMT(u->name));
        return;
    }
}
