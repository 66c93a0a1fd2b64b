// SPDX-License-Identifier: Apache-2.0
//
// Questions to the read model: parameters, types, positions, limits; and what is found at load.
#include <sqlite3.h>
#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/query/query_internal.h"
#include "projections/sinks/feed_source.h"
#include "runtime/base/failpoint.h"
#include "tests/unit/projections/fixture.h"

static struct plan_param params[] = {
    {.name = "customer", .type = "text"},
    {.name = "since", .type = "time?", .nullable = true},
    {.name = "top", .type = "integer = 50"},
};
static struct plan_query queries[] = {
    {.name = "orders_of",
     .line = 40,
     .params = params,
     .n_params = 3,
     .sql = "select * from orders where customer = :customer and (:since is null or placed_at >= "
            ":since) order by id limit :top"},
    {.name = "windows", .line = 50, .sql = "select * from minutes"},
};

static void with_queries(struct fixture *fx)
{
    params[2].fallback = value_int(50);
    fx->plan.queries = queries;
    fx->plan.n_queries = 2;
}

static void given_rows(struct fixture *fx)
{
    struct db *db = jobfile_of(fx->s)->db;

    begin(fx);
    ok(fx, db_exec(db,
                   "INSERT INTO customers (id, name) VALUES ('ann', 'Ann');"
                   "INSERT INTO orders (id, customer, status, total, placed_at, gift) VALUES"
                   " ('o1', 'ann', 'paid', 1050, 1767225600000, 1), ('o2', 'ann', 'placed', 5, "
                   "1767225601000, NULL)",
                   &fx->e));
    ok(fx, commit_to(fx, 13));
}

static struct query_reader *reader(struct fixture *fx)
{
    struct query_reader *r = NULL;

    ok(fx, jobfile_reader(&r, &fx->plan, fx->path, &fx->e));
    return r;
}

static int ask_named(struct fixture *fx, struct query_reader *r, const char *name,
                     const char *value, struct query_answer *out)
{
    struct bytes names[] = {bytes_str("customer"), bytes_str(name)},
                 texts[] = {bytes_str("ann"), bytes_str(value)};
    struct query_request q = {
        .named = &queries[0], .names = names, .texts = texts, .n_params = name != NULL ? 2 : 1};

    return r->ops->run(r, &q, &fx->a, out, &fx->e);
}

static struct value cell(const struct query_answer *a, size_t row, const char *column)
{
    for (size_t k = 0; k < a->n_columns; k++)
        if (bytes_eq_str(a->columns[k], column))
            return a->cells[row * a->n_columns + k];
    fail_msg("no column %s", column);
    return VALUE_OF_MISSING;
}

static void answers_are_typed_and_placed(void **state)
{
    // An answer shows logical types as people write them, with the position that its rows follow
    // from.
    struct fixture *fx = *state;
    struct query_answer a;
    struct query_reader *r;

    with_queries(fx);
    open_file(fx);
    given_rows(fx);
    r = reader(fx);
    ok(fx, ask_named(fx, r, NULL, NULL, &a));
    assert_int_equal(a.n_rows, 2);
    struct value placed = cell(&a, 0, "placed_at"), total = cell(&a, 0, "total"),
                 gift = cell(&a, 0, "gift");
    assert_true(bytes_eq_str(placed.s, "2026-01-01T00:00:00.000Z"));
    assert_true(bytes_eq_str(total.s, "10.50"));
    assert_true(gift.type == VALUE_BOOL && gift.b);
    assert_string_equal(a.types[0], "text");
    assert_string_equal(a.types[3], "decimal(10,2)");
    assert_true(bytes_eq_str(a.position, "events:0@12"));
    r->ops->close(r);
}

static void parameters_are_checked(void **state)
{
    // Parameters are converted by their declared type; a wrong, missing or unknown one is refused
    // by name.
    struct fixture *fx = *state;
    struct query_answer a;
    struct query_reader *r;
    struct query_request none = {.named = &queries[0]};

    with_queries(fx);
    open_file(fx);
    given_rows(fx);
    r = reader(fx);
    ok(fx, ask_named(fx, r, "top", "1", &a));
    assert_int_equal(a.n_rows, 1);
    ok(fx, ask_named(fx, r, "since", "2026-01-01T00:00:01Z", &a));
    assert_int_equal(a.n_rows, 1);
    ok(fx, ask_named(fx, r, "since", "1767225601000", &a));
    assert_int_equal(a.n_rows, 1);
    assert_int_equal(ask_named(fx, r, "top", "many", &a), LEAT_EINVAL);
    assert_string_equal(fx->e.text, "parameter top expects integer, not \"many\"");
    assert_int_equal(ask_named(fx, r, "since", "soon", &a), LEAT_EINVAL);
    assert_int_equal(ask_named(fx, r, "tip", "1", &a), LEAT_EINVAL);
    assert_int_equal(r->ops->run(r, &none, &fx->a, &a, &fx->e), LEAT_EINVAL);
    assert_non_null(strstr(fx->e.text, "customer is missing"));
    r->ops->close(r);
}

static int ask_sql(struct fixture *fx, struct query_reader *r, const char *sql, size_t rows_max,
                   struct query_answer *a)
{
    struct query_request q = {.sql = bytes_str(sql), .rows_max = rows_max, .deadline_ms = 50};

    return r->ops->run(r, &q, &fx->a, a, &fx->e);
}

static void free_sql_is_fenced(void **state)
{
    // Free SQL reads, within rows and time, and neither writes nor sees what is not the job's.
    struct fixture *fx = *state;
    struct query_answer a;
    struct query_reader *r;

    with_queries(fx);
    open_file(fx);
    given_rows(fx);
    r = reader(fx);
    ok(fx, ask_sql(fx, r, "select * from orders", 1, &a));
    assert_true(a.truncated && a.n_rows == 1);
    ok(fx, ask_sql(fx, r, "select count(*) n from _leat_commits", 0, &a));
    assert_int_equal(a.cells[0].i, 1);
    assert_string_equal(a.types[0], "integer");
    assert_true(ask_sql(fx, r, "delete from orders", 0, &a) < 0);
    assert_true(ask_sql(fx, r, "select * from sqlite_schema", 0, &a) < 0);
    assert_true(ask_sql(fx, r, "select 1; select 2", 0, &a) < 0);
    assert_int_equal(ask_sql(fx, r,
                             "with recursive n(i) as (select 1 union all select i + 1 from n) "
                             "select count(*) from n",
                             0, &a),
                     LEAT_ETIMEDOUT);
    ok(fx, ask_sql(fx, r, "select 1 x", 0, &a));
    // A connection that is only there to read never holds a step up.
    begin(fx);
    ok(fx, ask_sql(fx, r, "select count(*) from orders", 0, &a));
    ok(fx, commit_to(fx, 14));
    r->ops->close(r);
}

static void positions_are_waited_for(void **state)
{
    // A position is reached when the record it names is committed; what is no position is refused,
    // and so is one of a topic that the job does not read: it would never be reached.
    static struct plan_node sources[] = {
        {.kind = NODE_SOURCE, .source = {.topic = "events"}},
        {.kind = NODE_SOURCE, .source = {.topic = "other"}},
    };
    struct fixture *fx = *state;
    struct query_reader *r;

    with_queries(fx);
    open_file(fx);
    fx->plan.nodes = sources;
    fx->plan.n_nodes = ARRAY_LEN(sources);
    given_rows(fx);
    r = reader(fx);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("events:0@12"), &fx->e), 1);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("events:0@13"), &fx->e), 0);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("events:0@12,1@0"), &fx->e), 0);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("other:0@0;events:0@12"), &fx->e), 0);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("events:0"), &fx->e), LEAT_EINVAL);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("x"), &fx->e), LEAT_EINVAL);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("nowhere:0@1"), &fx->e), LEAT_EINVAL);
    begin(fx);
    ok(fx, commit_to(fx, 14));
    assert_int_equal(r->ops->reached(r, BYTES_LIT("events:0@13"), &fx->e), 1);
    r->ops->close(r);
    fx->plan.n_nodes = 0;
}

static void a_position_stays_short(void **state)
{
    // The position of very many partitions is that of a commit, which the next question may name.
    struct fixture *fx = *state;
    struct query_answer a;
    struct query_reader *r;

    open_file(fx);
    given_rows(fx);
    begin(fx);
    ok(fx, db_exec(jobfile_of(fx->s)->db,
                   "WITH RECURSIVE p(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM p WHERE n < 3000)"
                   " INSERT INTO _leat_offsets (topic, topic_id, partition, next, epoch, idle)"
                   " SELECT topic, topic_id, n, 5000000000, 0, 0 FROM _leat_offsets, p"
                   " WHERE partition = 0",
                   &fx->e));
    ok(fx, commit_to(fx, 14));
    r = reader(fx);
    ok(fx, ask_sql(fx, r, "select 1", 0, &a));
    assert_int_equal(a.position.p[0], '~');
    assert_true(a.position.n < 40);
    assert_int_equal(r->ops->reached(r, a.position, &fx->e), 1);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("~00000000:0@99"), &fx->e), 1);
    *(uint8_t *)(uintptr_t)&a.position.p[a.position.n - 1] = '9';
    assert_int_equal(r->ops->reached(r, a.position, &fx->e), 0);
    begin(fx);
    for (int i = 0; i < 9; i++) {
        ok(fx, commit_to(fx, 15 + i));
        begin(fx);
    }
    ok(fx, commit_to(fx, 30));
    assert_int_equal(r->ops->reached(r, a.position, &fx->e), 1);
    r->ops->close(r);
}

static void file_describes_itself(void **state)
{
    // Who has the file and not the job gets the same typed answers, and finds the plan in it.
    struct fixture *fx = *state;
    struct plan_query q = {.sql = "select placed_at, gift from orders where customer = :customer"
                                  " order by id",
                           .params = params,
                           .n_params = 1};
    struct bytes name = BYTES_LIT("customer"), text = BYTES_LIT("ann");
    struct query_request ask = {.named = &q, .names = &name, .texts = &text, .n_params = 1};
    struct query_answer a;
    struct query_reader *r;

    with_queries(fx);
    open_file(fx);
    given_rows(fx);
    close_file(fx); // nobody writes it now
    ok(fx, jobfile_reader(&r, NULL, fx->path, &fx->e));
    ok(fx, r->ops->run(r, &ask, &fx->a, &a, &fx->e));
    assert_int_equal(a.n_rows, 2);
    assert_true(bytes_eq_str(a.cells[0].s, "2026-01-01T00:00:00.000Z"));
    assert_int_equal(a.cells[1].type, VALUE_BOOL);
    ok(fx, ask_sql(fx, r, "select value from _leat_meta where name = 'plan'", 0, &a));
    assert_int_equal(a.cells[0].type, VALUE_TEXT);
    assert_true(ask_sql(fx, r, "select * from sqlite_schema", 0, &a) < 0);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("events:0@12"), &fx->e), 1);
    assert_int_equal(r->ops->reached(r, BYTES_LIT("nowhere:0@1"), &fx->e), LEAT_EINVAL);
    r->ops->close(r);
}

static void memory_is_asked_too(void **state)
{
    // A store in memory answers through its own connection, and packed state is not shown.
    static const char *const names[] = {"assetId"}, *const columns[] = {"n"};
    struct state_spec spec = {.id = "x",
                              .table = 3,
                              .windowed = true,
                              .key_names = names,
                              .n_key = 1,
                              .columns = columns,
                              .n_columns = 1};
    struct fixture *fx = *state;
    struct query_request q = {.named = &queries[1]};
    struct query_answer a;
    struct query_reader *r;
    struct state *st;

    with_queries(fx);
    open_memory(fx);
    ok(fx, fx->s->states->ops->open(fx->s->states, &spec, &st, &fx->e));
    given_rows(fx);
    ok(fx, jobfile_reader_of(&r, fx->s, &fx->e));
    ok(fx, r->ops->run(r, &q, &fx->a, &a, &fx->e));
    assert_int_equal(a.n_columns, 5);
    assert_true(bytes_eq_str(a.position, "events:0@12"));
    assert_true(ask_sql(fx, r, "delete from orders", 0, &a) < 0);
    r->ops->close(r);
    begin(fx);
    ok(fx, commit_to(fx, 14));
}

static void check_plan(struct fixture *fx, struct buf *warnings)
{
    struct diagnostics found = {0};

    ok(fx, jobfile_check(&fx->plan, &found, &fx->e));
    diagnostics_join(&found, warnings);
    diagnostics_deinit(&found);
}

static void checked_at_load(void **state)
{
    // A query's mistakes are found at load with its line, and one that reads a whole table is
    // warned about.
    struct fixture *fx = *state;
    struct plan_query q = {.name = "bad", .line = 7};
    struct buf warnings = BUF_EMPTY;
    static const char *const bad[] = {"select nothing from orders",
                                      "delete from orders",
                                      "select :x from orders",
                                      "select ? from orders",
                                      "select 1; select 2",
                                      "select * from sqlite_schema",
                                      "select 'x"};

    with_queries(fx);
    check_plan(fx, &warnings);
    assert_non_null(strstr(buf_cstr(&warnings),
                           "jobs/shop.lua:40: query orders_of does a full scan of table orders"));
    buf_deinit(&warnings);
    fx->plan.queries = &q;
    fx->plan.n_queries = 1;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        q.sql = bad[i];
        assert_int_equal(jobfile_check(&fx->plan, NULL, &fx->e), LEAT_ELOAD);
        assert_non_null(strstr(fx->e.text, "jobs/shop.lua:7: query bad: "));
    }
}

static void lost_types_are_told(void **state)
{
    // What would be refused when it is asked is told at load, and an answer whose types are not
    // known says so.
    static struct plan_view two[] = {
        {.name = "later", .line = 8, .sql = "select placed_at + '1 day' as next from orders"},
        {.name = "known", .line = 8, .sql = "select id from customers"}};
    struct plan_query q = {.name = "odd", .line = 9, .sql = "select customer in known from orders"};
    struct fixture *fx = *state;
    struct buf warnings = BUF_EMPTY;
    struct query_answer a;
    struct query_reader *r;

    fx->plan.views = two;
    fx->plan.n_views = 2;
    fx->plan.queries = &q;
    fx->plan.n_queries = 1;
    check_plan(fx, &warnings);
    assert_non_null(strstr(buf_cstr(&warnings), "jobs/shop.lua:8: view later will be rejected: "));
    assert_non_null(strstr(buf_cstr(&warnings), "jobs/shop.lua:9: query odd shows times, "));
    buf_deinit(&warnings);
    open_file(fx);
    given_rows(fx);
    r = reader(fx);
    ok(fx, ask_sql(fx, r, q.sql, 0, &a));
    assert_non_null(a.remark);
    ok(fx, ask_sql(fx, r, "select id from orders", 0, &a));
    assert_null(a.remark);
    assert_int_equal(ask_sql(fx, r, "select next from later", 0, &a), LEAT_EINVAL);
    assert_non_null(strstr(fx->e.text, "view later: text cannot be added to a time"));
    r->ops->close(r);
    fx->plan.n_queries = 0;
}

static void doubtful_mirrors_resync(void **state)
{
    static const struct {
        const char *body;
        uint64_t revision;
    } cases[] = {
        {"r real, k integer, s text, primary key (k, s)", 1},
        {"k integer, r real, primary key (r, k)", 1},
        {"r real, k decimal(10,2), s text, primary key (k, s)", 1},
        {"r real, k any primary key", 1},
        {"v integer as (k + 1), k integer primary key", 1},
        {"r real, k integer primary key", 0},
        {"r real, k text primary key", 0},
        {"k integer, s text, r real, v real as (r * 2), primary key (k, s)", 0},
    };
    const struct postgres_target target = {.table = "t", .source = "t"};
    struct fixture *fx = *state;
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct plan_table table = {.name = "t", .body = cases[i].body, .aggregate = -1};
        struct plan p = {.file = "j.lua", .tables = &table, .n_tables = 1};
        struct feed_source source;
        struct ddl d;

        ok(fx, jf_scratch(&p, &a, &d, NULL, &fx->e));
        ok(fx, feed_source_describe(&source, &target, NULL, &d, &a, &fx->e));
        assert_int_equal(source.revision, cases[i].revision);
    }
    arena_deinit(&a);
}

// Returns the steps of SQLite's virtual machine in the reader's statements since the last call.
static int steps_taken(struct query_reader *r)
{
    sqlite3 *db = db_handle(container_of(r, struct reader, base)->db);
    int steps = 0;

    for (sqlite3_stmt *s = NULL; (s = sqlite3_next_stmt(db, s)) != NULL;)
        steps += sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, true);
    return steps;
}

// Returns the steps for the costliest of a query's first three pages of 10 rows.
static int steps_of_pages(struct fixture *fx, const struct plan_query *query)
{
    struct bytes names[] = {BYTES_LIT("limit"), BYTES_LIT("after")};
    struct bytes texts[] = {BYTES_LIT("10"), BYTES_LIT("")};
    struct query_request q = {
        .named = query, .names = names, .texts = texts, .n_params = 2, .deadline_ms = 600000};
    struct query_reader *r = reader(fx);
    struct query_answer a;
    int most = 0;

    for (int page = 0; page < 3; page++) {
        ok(fx, r->ops->run(r, &q, &fx->a, &a, &fx->e));
        assert_int_equal(a.n_rows, 10);
        texts[1] = bytes_str(a.next);
        int steps = steps_taken(r);
        most = steps > most ? steps : most;
    }
    r->ops->close(r);
    return most;
}

static void a_page_of_groups_costs_one_page(void **state)
{
    static const char sums[] = "select shop, who, count(*) n, sum(price) total from t "
                               "group by who, shop having count(*) > 1";
    static const char of_shop[] = "select who, max(at) at from t where shop = 1 group by shop, who";
    static struct plan_query paged[] = {
        {.sql = sums, .page = "shop, who"},
        {.sql = sums, .page = "shop desc, who desc"},
        {.sql = sums, .page = "shop nulls last, who"},
        {.sql = of_shop, .page = "who"},
        {.sql = of_shop, .page = "who desc"},
        {.sql = "select mail, group_concat(id) ids from t group by mail", .page = "mail"},
        {.sql = "select at, json_group_array(id) ids from t group by at", .page = "at desc"},
        {.sql = "select price, count(*) n from t group by price", .page = "price desc"},
        {.sql = "select distinct who, shop from t", .page = "shop, who"},
        {.sql = "select distinct mail from t", .page = "mail"},
        {.sql = "select a.id, a.mail, count(b.id) n from t a left join t b on b.price = a.price "
                "group by a.id",
         .page = "id desc"}};
    struct fixture *fx = *state;

    for (size_t i = 0; i < ARRAY_LEN(paged); i++)
        paged[i].name = arena_printf(&fx->a, "q%zu", i);
    fx->tables[2] = (struct plan_table){.name = "t",
                                        .body = "id integer primary key, shop integer, who text, "
                                                "mail text collate nocase, price decimal(9,2), "
                                                "at time",
                                        .aggregate = -1};
    fx->plan.queries = paged;
    fx->plan.n_queries = ARRAY_LEN(paged);
    open_file(fx);
    begin(fx);
    ok(fx, db_exec(jobfile_of(fx->s)->db,
                   "CREATE INDEX a ON t (shop, who); CREATE INDEX b ON t (mail);"
                   "CREATE INDEX c ON t (at DESC); CREATE INDEX d ON t (price);"
                   "WITH RECURSIVE r(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM r WHERE n < 5999)"
                   " INSERT INTO t SELECT n, n / 2000, 'c' || (n / 2), 'M' || (n / 2), n / 2, n / 2"
                   " FROM r",
                   &fx->e));
    ok(fx, commit_to(fx, 13));
    for (size_t i = 0; i < ARRAY_LEN(paged); i++) {
        int steps = steps_of_pages(fx, &paged[i]);

        failpoint_arm("page_reads_all_groups");
        int steps_for_all = steps_of_pages(fx, &paged[i]);
        failpoint_arm(NULL);
        if (steps > 1500 || steps_for_all < 15000)
            fail_msg("query %zu takes %d steps, and %d for all groups", i, steps, steps_for_all);
    }
}

const struct CMUnitTest query_tests[] = {
    T(answers_are_typed_and_placed), T(parameters_are_checked), T(free_sql_is_fenced),
    T(positions_are_waited_for),     T(a_position_stays_short), T(file_describes_itself),
    T(memory_is_asked_too),          T(checked_at_load),        T(lost_types_are_told),
    T(doubtful_mirrors_resync),      T(a_page_of_groups_costs_one_page),
};
const size_t n_query_tests = sizeof query_tests / sizeof query_tests[0];
