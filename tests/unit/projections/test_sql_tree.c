// SPDX-License-Identifier: Apache-2.0
//
// Round-trip tests of the syntax tree: the printed tree must return the same rows as the SQL that
// it was parsed from, and must print the same after being parsed again.
#include <string.h>

#include "projections/sql/sql_tree.h"
#include "tests/unit/projections/fixture.h"

static struct plan_table tables[] = {
    {.name = "a",
     .body = "id integer primary key, k integer, tag text collate nocase, price decimal(10,2),"
             " at time, doc json",
     .aggregate = -1},
    {.name = "b", .body = "id integer primary key, k integer, v any", .aggregate = -1},
};
static struct plan_view views[] = {
    {.name = "cheap", .sql = "select * from a where price < 10"},
    {.name = "counts", .sql = "select k, count(*) as n from b group by k"},
};
static const char rows[] =
    "INSERT INTO a VALUES (1, 1, 'x', 1250, 1767265200000, '[1,2]'), (2, 1, 'X', 999, NULL, '{}'),"
    " (3, 2, 'b', 1, 1767447000000, NULL), (4, NULL, 'C', NULL, 0, '[3]');"
    "INSERT INTO b VALUES (1, 1, 'p'), (2, 3, 2), (5, NULL, 2.5), (6, 1, NULL)";

struct world {
    struct db *db;
    struct ddl ddl;
    struct arena a;
    struct err e;
};

static void must(struct world *w, int rc, const char *sql)
{
    if (rc < 0)
        fail_msg("%s\n%s", sql, w->e.text);
}

static int setup(void **state)
{
    static const struct plan plan = {.file = "jobs/t.lua",
                                     .job = "t",
                                     .tables = tables,
                                     .n_tables = ARRAY_LEN(tables),
                                     .views = views,
                                     .n_views = ARRAY_LEN(views)};
    struct world *w = *state = calloc(1, sizeof *w);

    arena_init(&w->a);
    must(w, db_open(&w->db, NULL, &(struct db_options){.mode = DB_MEMORY}, &w->e), "open");
    must(w, ddl_build(w->db, &plan, &w->a, &w->ddl, &w->e), "tables");
    must(w, sql_functions_install(w->db, &w->e), "functions");
    must(w, db_exec(w->db, rows, &w->e), rows);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;

    db_close(w->db);
    arena_deinit(&w->a);
    free(w);
    return 0;
}

static struct sql_tree tree_of(struct world *w, const char *sql)
{
    struct sql_request q = {.db = w->db, .ddl = &w->ddl, .sql = bytes_str(sql)};
    struct sql_tree tree;

    must(w, sql_tree(&q, &w->a, &tree, &w->e), sql);
    return tree;
}

static const char *rows_of(struct world *w, const char *sql)
{
    struct buf out = BUF_EMPTY;
    struct db_stmt *s;
    int rc;

    must(w, db_prepare(w->db, sql, &s, &w->e), sql);
    while ((rc = db_next(s, &w->e)) > 0)
        for (int i = 0; i < db_column_count(s); i++) {
            buf_printf(&out, "%s%d:", i == 0 ? "|" : " ", (int)db_column_type(s, i));
            buf_append_bytes(&out, db_column_text(s, i));
        }
    must(w, rc, sql);
    db_stmt_free(s);
    return arena_move_str(&w->a, &out);
}

static const char *const round_trips[] = {
    "select 1 - (2 - 3), 1 - 2 - 3, - - 4, ~5 & 3, not 1 = 2, 'it''s', x'00', null, true",
    "select k isnull, k notnull, k not null, k is not distinct from 1, k is distinct from 1,"
    " k is not true, k == 1, k != 1 from a",
    "select k not between 1 and 1, k not in (1, 3), k in (), tag not like 'x' escape '!',"
    " tag glob 'X', (id, k) = (1, 1), k in (k in (select 1)) from a",
    "select case k when 1 then 'a' else 'b' end, case when k > 1 then 1 end, cast(k as text),"
    " cast(price as decimal(10, 1)), doc ->> '$[0]', tag = 'x' collate binary from a",
    "select price * 2, price / 2, date(at), lower(tag) from a where at >= '2026-01-02' or price > "
    "10",
    "select * from a join b using (id, k)",
    "select * from a natural left join b",
    "select *, id, a.id, b.id from a full outer join b using (id)",
    "select *, id from a right join b using (id)",
    "select * from a full join b using (id) full join b c using (id)",
    "select a.*, c.v from (a left join b on a.k = b.k) cross join b c where c.id = a.id",
    "select k + 1 as n, count(*), sum(distinct price) filter (where id > 1) as s from a"
    " where n > 0 group by 1 having s > 0 order by s desc nulls first, 1",
    "select 7 as seven, count(*) from a group by seven order by seven",
    "select -id as id from a order by id",
    "select -id as id from a order by id + 0",
    "select tag collate binary from a order by tag, id",
    "select tag as t, id from a order by t collate binary desc, (2) limit 1, 2",
    "select distinct k from a order by k limit 2 offset 1",
    "select id, sum(price) over w, row_number() over (w rows 1 preceding), rank() over (),"
    " count(*) over (order by price range between 2.6 preceding and current row)"
    " from a window w as (partition by k order by id desc)",
    "select k from a union select k from b except select 2 intersect select k from b order by k "
    "desc",
    "select * from (values (1, 2), (3, 4)) union all values (5, 6), (5, 6)",
    "with c(x, y) as (select id, k from a), d as (select * from c) select * from c, d"
    " where c.x = d.y",
    "select * from (select a.id, b.id from a join b on a.k = b.k)",
    "select * from cheap left join counts using (k)",
    "select id, (select max(b.id + a.id) from b where b.k = a.k) from a"
    " where exists (select 1 from b a where a.k = 1) and (id, k) not in (select id, k from b)",
    "select a.id, j.value from a, json_each(a.doc) j",
};

static void printed_trees_give_the_same_rows(void **state)
{
    struct world *w = *state;

    for (size_t i = 0; i < ARRAY_LEN(round_trips); i++) {
        struct sql_tree tree = tree_of(w, round_trips[i]);
        if (tree.select == NULL)
            fail_msg("%s\n%s", round_trips[i], tree.typed.unparsed);
        const char *printed = sql_select_text(tree.select, &w->a);
        const char *want = rows_of(w, arena_printf(&w->a, "%.*s", BYTES_FMT(tree.typed.sql)));
        struct sql_request q = {.db = w->db, .ddl = &w->ddl, .sql = bytes_str(printed)};
        struct sql_select *again;

        assert_int_equal(tree.select->parts[0]->n_results, tree.typed.n);
        if (want[0] == '\0' || strcmp(want, rows_of(w, printed)) != 0)
            fail_msg("%s\n%s\nwant %s\n got %s", round_trips[i], printed, want,
                     rows_of(w, printed));
        must(w, sql_tree_parse(&q, NULL, 0, &w->a, &again, &w->e), printed);
        assert_string_equal(rows_of(w, sql_select_text(again, &w->a)), want);
    }
}

static void sql_without_a_tree_is_named(void **state)
{
    static const char *const cases[][2] = {
        {"with recursive n(i) as (select 1 union all select i + 1 from n) select * from n",
         "a recursive CTE"},
        {"select (select max(a.k)) from a", "columns of the outer select"},
        {"select * from a left join (b join b c on b.k = c.k) on 1", "a join in parentheses"},
        {"select k + 1 from a union select k from b order by k + 1", ""},
        {"select * from pragma_table_list()", "cannot be inferred"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sql_tree tree = tree_of(*state, cases[i][0]);
        assert_null(tree.select);
        assert_non_null(strstr(tree.typed.unparsed, cases[i][1]));
    }
}

static void structure_is_resolved(void **state)
{
    struct world *w = *state;
    struct sql_core *c = tree_of(w, "select t, k + 1, min(k, 2), max(k) from"
                                    " (select tag as t, k from a) x where k > 0 and"
                                    " exists (select 1 from b where b.k = x.k) and"
                                    " k in (select k from b) group by t, 2")
                             .select->parts[0];
    struct sql_expr **terms;

    assert_true(c->aggregated && !c->windowed);
    assert_true(!c->results[2].expr->aggregate && c->results[3].expr->aggregate);
    assert_true(sql_expr_equal(c->group[1], c->results[1].expr));
    assert_string_equal(sql_expr_collation(c->group[0]), "nocase");
    assert_string_equal(sql_expr_affinity(c->group[0]), "TEXT");
    assert_string_equal(sql_expr_origin(c->group[0])->name, "tag");
    assert_null(sql_expr_collation(c->group[1]));
    assert_string_equal(sql_expr_affinity(c->group[1]), "");
    assert_string_equal(sql_expr_label(c->group[1], &w->a), "k + 1");
    assert_int_equal(sql_split(c->where, "and", &w->a, &terms), 3);
    assert_true(sql_is_correlated(terms[1]->select));
    assert_false(sql_is_correlated(terms[2]->select));
}

static void json_stays_json_through_subqueries(void **state)
{
    struct world *w = *state;
    struct sql_tree tree = tree_of(w, "select json_object('doc', doc, 'ids', coalesce(ids, '[]'))"
                                      " from a left join (select k, json_group_array(id) as ids"
                                      " from b group by k) using (k) where id in (1, 3)");

    assert_int_equal(tree.typed.as_table[0]->type, LOGICAL_JSON);
    const char *got = rows_of(w, sql_select_text(tree.select, &w->a));
    assert_non_null(strstr(got, "{\"doc\":[1,2],\"ids\":[1,6]}"));
    assert_non_null(strstr(got, "{\"doc\":null,\"ids\":[]}"));
}

static void stars_omit_hidden_columns(void **state)
{
    struct world *w = *state;

    must(w, db_exec(w->db, "ALTER TABLE b ADD COLUMN _leat_state BLOB", &w->e), "alter");
    struct sql_tree tree = tree_of(w, "select *, b.* from (select k from a) full join b using (k)");
    assert_int_equal(tree.typed.n, 6);
    assert_string_equal(rows_of(w, sql_select_text(tree.select, &w->a)),
                        rows_of(w, "select k, id, v, id, b.k, v from (select k from a)"
                                   " full join b using (k)"));
}

#define TREE_TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

static const char *test_view(const void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "v") == 0 ? "select * from a, v" : NULL;
}

static void tables_are_found_without_a_schema(void **state)
{
    static const char *const cases[][2] = {
        {"select a, (select 1 from b) from c d, main.\"e\" join (f, 'g') using (h)", "b c e f g "},
        {"select x is distinct from y, :from z from a where x in b and y in (c, d)", "a b "},
        {"select 1 from a join b on a.window = b.with, c window w as (), u as ()", "a b c "},
        {"with a as (select * from b), b (x) as (select 1 from main.a) select * from b", "a "},
        {"select * from (with a as (select 1) select * from a), a, json_each(b)", "a "},
        {"update or ignore a set x = 1, y = 2 from b, c returning x, y", "a b c "},
        {"insert into a (x) select 1 from b where 1 on conflict do update set x = 1, y = 2",
         "a b "},
        {"select 1 where 1 in a()", "a "},
        {"select max(with isnull, a, (select 1 from a)) from (b join with c)", "a b with "},
        {"select count(*) from v", "v a v "},
        {"with v as (select 1) select * from v", ""},
        {"select * from (a", "a all"},
        {"select * from a where x = '", "a all"},
    };
    struct arena a = {0};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sql_tables t = sql_tables_read(bytes_str(cases[i][0]), test_view, NULL, &a);
        const char *names = "";

        for (int k = 0; k < t.n; k++)
            if (!t.uses[k].is_shadowed)
                names = arena_printf(&a, "%s%s ", names, t.uses[k].name);
        assert_string_equal(arena_printf(&a, "%s%s", names, t.is_all ? "all" : ""), cases[i][1]);
        assert_int_equal(sql_tables_include(&t, "other"), t.is_all);
    }
    arena_deinit(&a);
}

int suite_sql_tree(void)
{
    const struct CMUnitTest tests[] = {
        TREE_TEST(printed_trees_give_the_same_rows),
        TREE_TEST(sql_without_a_tree_is_named),
        TREE_TEST(structure_is_resolved),
        TREE_TEST(json_stays_json_through_subqueries),
        TREE_TEST(stars_omit_hidden_columns),
        cmocka_unit_test(tables_are_found_without_a_schema),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
