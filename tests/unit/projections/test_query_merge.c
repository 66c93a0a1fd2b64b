// SPDX-License-Identifier: Apache-2.0
//
// Tests the parts of a merge on small databases: the union of positions, limits, and damaged input.
#include "projections/query/position_union.h"
#include "projections/query/query_merge.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "tests/support/unit.h"

static const char *union_of(const char *const *positions, size_t n, struct arena *a)
{
    static struct bytes whole[] = {{(const uint8_t *)"whole", 5}};
    struct query_part *parts = arena_zalloc(a, n * sizeof *parts);

    for (size_t i = 0; i < n; i++)
        parts[i] = (struct query_part){.position = bytes_str(positions[i]),
                                       .commit = bytes_str(arena_printf(a, "~f%zu:0@7", i)),
                                       .broadcast_topics = whole,
                                       .n_broadcast_topics = 1};
    return arena_printf(a, "%.*s", BYTES_FMT(position_union(parts, n, a)));
}

static void positions_are_united(void **state)
{
    const char *const both[] = {"in:0@5,10@1;whole:0@9,1@3", "in:1@2,9@4;whole:0@8"};
    struct arena a = {0};

    (void)state;
    assert_string_equal(union_of(both, 2, &a), "in:0@5,1@2,9@4,10@1;whole:0@8");
    assert_string_equal(union_of((const char *[]){"", ""}, 2, &a), "");
    assert_string_equal(union_of((const char *[]){"whole:0@1", "in:1@0"}, 2, &a), "in:1@0");
    failpoint_arm("merge_takes_maximum_position");
    assert_string_equal(union_of(both, 2, &a), "in:0@5,1@2,9@4,10@1;whole:0@9");
    failpoint_arm(NULL);
    arena_deinit(&a);
}

static void a_long_union_becomes_the_commits(void **state)
{
    struct buf even = BUF_EMPTY, odd = BUF_EMPTY;
    struct arena a = {0};

    (void)state;
    for (int i = 0; even.n < POSITION_BYTES_MAX * 3 / 4; i += 2) {
        buf_printf(&even, "%s%d@1", i == 0 ? "in:" : ",", i);
        buf_printf(&odd, "%s%d@1", i == 0 ? "in:" : ",", i + 1);
    }
    assert_string_equal(union_of((const char *[]){buf_cstr(&even), buf_cstr(&odd)}, 2, &a),
                        "~f0:0@7;~f1:0@7");
    assert_string_equal(union_of((const char *[]){"in:0@1", "~f1:0@7"}, 2, &a), "~f0:0@7;~f1:0@7");
    buf_deinit(&even);
    buf_deinit(&odd);
    arena_deinit(&a);
}

// Counts 1,000 generated rows through a merge, in a shard that is one of 16.
static int count_rows(size_t bytes_max, int64_t *n)
{
    struct query_request q = {.sql = BYTES_LIT("with recursive c(i) as (select 1 union all select "
                                               "i + 1 from c limit 1000) select i from c"),
                              .merge = BYTES_LIT("select count(*) from rows"),
                              .bytes_max = bytes_max};
    struct plan plan = {.job = "j", .shard = {0, 16}};
    struct query_answer out;
    struct arena a = {0};
    struct db *db;

    assert_int_equal(db_open(&db, NULL, &(struct db_options){.mode = DB_MEMORY}, NULL), 0);
    int rc = query_run_scratch(&(struct query_scratch){db, &(struct ddl){0}, &plan}, &q, &a, &out,
                               &(struct err){0});
    *n = rc == 0 ? out.cells[0].i : -1;
    db_close(db);
    arena_deinit(&a);
    return rc;
}

static void a_truncated_part_is_not_merged(void **state)
{
    int64_t n;

    (void)state;
    assert_int_equal(count_rows(0, &n), 0);
    assert_int_equal(n, 1000);
    assert_int_equal(count_rows(4000, &n), LEAT_ETOOBIG);
    failpoint_arm("merge_takes_truncated_rows");
    assert_int_equal(count_rows(4000, &n), 0);
    assert_in_range(n, 1, 999);
    failpoint_arm(NULL);
}

static void put_part(int version, const char *page, struct buf *out)
{
    struct query_request q = {.sql = BYTES_LIT("select 5 as n, 'x' as t"),
                              .merge = BYTES_LIT("select sum(n) from rows")};
    struct buf statement = BUF_EMPTY, cells = BUF_EMPTY;
    struct db_stmt *s;
    struct db *db;

    assert_int_equal(db_open(&db, NULL, &(struct db_options){.mode = DB_MEMORY}, NULL), 0);
    assert_int_equal(db_prepare_bytes(db, q.sql, &s, NULL), 0);
    assert_int_equal(db_next(s, NULL), 1);
    for (int i = 0; i < db_column_count(s); i++)
        query_part_put_cell(&cells, cell_stored(s, i));
    query_part_put_statement(&q, s, (enum part_collation[2]){0}, (const char *[]){"n", "t"},
                             (const struct column *[]){NULL, NULL}, &statement);
    query_part_put(&(struct query_part){.version = version,
                                        .page = bytes_str(page),
                                        .statement = buf_bytes(&statement),
                                        .cells = buf_bytes(&cells)},
                   &(struct plan){0}, out);
    db_stmt_free(s);
    db_close(db);
    buf_deinit(&statement);
    buf_deinit(&cells);
}

static void the_majority_decides_and_damage_is_reported(void **state)
{
    struct buf old = BUF_EMPTY, new = BUF_EMPTY;
    struct query_answer out;
    struct arena a = {0};
    struct err e = {0};

    (void)state;
    put_part(1, NULL, &old);
    put_part(2, NULL, &new);
    struct merge_input inputs[] = {{.part = buf_bytes(&old)},
                                   {.part = buf_bytes(&new)},
                                   {.part = buf_bytes(&new)},
                                   {.part = BYTES_LIT("\x04")},
                                   {.missing = "has no owner"}};
    struct merge m = {.inputs = inputs, .n = ARRAY_LEN(inputs)};
    assert_int_equal(query_merge(&m, &(struct query_request){0}, &a, &out, &e), LEAT_EAGAIN);
    assert_string_equal(e.text, "shard 0 answers from version 1, and others from 2; shard 3 cannot "
                                "be merged: its rows have format 2, and this process reads format "
                                "1: upgrade leat; shard 4 has no owner");
    m.partial = true;
    assert_int_equal(query_merge(&m, &(struct query_request){0}, &a, &out, &e), 0);
    assert_true(m.version == 2 && out.cells[0].i == 10);
    for (size_t cut = 1; cut < old.n; cut++) { // only a cut of the whole row leaves a valid part
        m = (struct merge){.inputs = &(struct merge_input){.part = {old.p, old.n - cut}}, .n = 1};
        assert_int_equal(query_merge(&m, &(struct query_request){0}, &a, &out, &e) == 0, cut == 5);
    }
    buf_deinit(&old);
    buf_deinit(&new);
    arena_deinit(&a);
}

// During a reload, the process that merges may have another `page` than a shard, or none.
static void a_page_is_merged_only_in_its_own_order(void **state)
{
    const char *const orders[] = {"n", "n desc", NULL};
    struct buf all = BUF_EMPTY, page = BUF_EMPTY;
    struct query_answer out;
    struct arena a = {0};
    struct err e = {0};

    (void)state;
    put_part(1, NULL, &all);
    put_part(1, "n", &page);
    for (size_t i = 0; i < ARRAY_LEN(orders); i++) {
        struct merge_input inputs[] = {{.part = buf_bytes(&all)}, {.part = buf_bytes(&page)}};
        struct merge m = {.inputs = inputs, .n = ARRAY_LEN(inputs)};
        struct query_request q = {.named = &(struct plan_query){.name = "q", .page = orders[i]}};

        assert_int_equal(query_merge(&m, &q, &a, &out, &e), i == 0 ? 0 : LEAT_EAGAIN);
        assert_true(i == 0 ? out.cells[0].i == 10 : m.is_mixed);
    }
    buf_deinit(&all);
    buf_deinit(&page);
    arena_deinit(&a);
}

int suite_query_merge(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(positions_are_united),
        cmocka_unit_test(a_long_union_becomes_the_commits),
        cmocka_unit_test(a_truncated_part_is_not_merged),
        cmocka_unit_test(the_majority_decides_and_damage_is_reported),
        cmocka_unit_test(a_page_is_merged_only_in_its_own_order),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
