// SPDX-License-Identifier: Apache-2.0
//
// The assertion t:view_errors, which compares the rows of _leat_view_errors in all shards.
#include "scripts/testkit/testing.h"

#include "runtime/record/json_get.h"

enum { LISTED_MAX = 3 };

static int read_errors(struct testing *t, struct value *out, struct err *e)
{
    static const char sql[] =
        "SELECT view, key, message FROM _leat_view_errors ORDER BY view, key, stage";
    struct value_array *all = arena_zalloc(&t->arena, sizeof *all);

    *out = (struct value){.type = VALUE_ARRAY, .array = all};
    for (struct driver *d = t->driver; d != NULL; d = driver_next_shard(d)) {
        struct store *s = driver_store(d);
        struct value rows;

        if (s == NULL || s->views == NULL)
            continue;
        int rc = s->tables->ops->sql(s->tables, bytes_str(sql), NULL, &t->arena, &rows, e);
        if (rc != 0)
            return rc;

        struct value *grown = arena_alloc(&t->arena, (all->n + rows.array->n + 1) * sizeof *grown);
        for (size_t i = 0; i < all->n + rows.array->n; i++)
            grown[i] = i < all->n ? all->items[i] : rows.array->items[i - all->n];
        all->items = grown;
        all->n += rows.array->n;
    }
    return 0;
}

const char *test_view_errors_text(struct testing *t)
{
    struct buf text = BUF_EMPTY;
    struct value errors;
    struct err e = {0};

    if (read_errors(t, &errors, &e) != 0)
        return arena_printf(&t->arena, "\n  view errors cannot be read: %s", e.text);
    for (size_t i = 0; i < errors.array->n && i < LISTED_MAX; i++) {
        const struct value *row = &errors.array->items[i];

        buf_printf(&text, "\n  view %s fails for %s: %s", json_get_text(row, "view", "", &t->arena),
                   json_get_text(row, "key", "", &t->arena),
                   json_get_text(row, "message", "", &t->arena));
    }
    if (errors.array->n > LISTED_MAX)
        buf_printf(&text, "\n  view errors: %zu more", (size_t)errors.array->n - LISTED_MAX);
    return text.n > 0 ? arena_move_str(&t->arena, &text) : "";
}

int test_view_errors(lua_State *L)
{
    struct testing *t = test_observes(L);
    struct value want, got;
    struct err e = {0};

    test_take_list(L, t, 2, "t:view_errors", &want);
    if (read_errors(t, &got, &e) != 0)
        test_fails(L, t, "view errors", e.text);
    t->view_errors = test_view_errors_text(t);
    got = test_interleave(t, &want, &got, NULL, test_matches);

    const char *diff = test_diff(t, &want, &got, test_matches);
    if (diff != NULL)
        test_differs(L, t, "view errors", diff);
    return 0;
}
