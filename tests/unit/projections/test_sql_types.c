// SPDX-License-Identifier: Apache-2.0
//
// Tests that times, decimals and booleans keep their types in SQL, so that a query gives the
// expected result without knowledge of how they are stored.
#include <string.h>

#include "projections/sql/wide_decimal.h"
#include "tests/unit/projections/fixture.h"

static struct plan_table sales = {
    .name = "sales",
    .body = "id text primary key, shop text not null, qty integer, price decimal(10,2),"
            " fee decimal(8,4), weight real, at time, paid_at time, is_open bool, note text",
    .aggregate = -1};
static struct plan_view views[] = {
    {.name = "per_shop",
     .sql = "select shop, sum(price) as total, max(at) as latest, sum(qty * price) as turnover"
            " from sales group by shop"},
    {.name = "recent", .sql = "select *, price / 2 from sales where at >= '2026-01-02'"},
    {.name = "twice", .sql = "select total, turnover * 2 as double from per_shop"},
    {.name = "lettered",
     .sql = "select lower(shop) as shop from sales where at >= '2026-01-02' and shop like 'NÖRTH'"
            " or at >= '2026-01-04'"},
};
static const char rows[] =
    "INSERT INTO sales VALUES"
    " ('a', 'north', 1, 1250, 1250, 1.5, 1767265200000, 1767268800000, 1, '0150'),"
    " ('b', 'north', 2, 999, 5000, 2.0, 1767355200000, NULL, 0, '1.10'),"
    " ('c', 'south', 3, 1, 1, 0.1, 1767447000000, 1767614400000, 1, ''),"
    " ('d', 'south', NULL, NULL, NULL, NULL, 1767533400000, NULL, NULL, NULL)";

struct asked {
    const char *sql, *answer; // the expected result: only the JSON values of each row
};

static struct query_reader *given_sales(struct fixture *fx)
{
    struct query_reader *r = NULL;

    fx->plan.tables = &sales;
    fx->plan.n_tables = 1;
    fx->plan.views = views;
    fx->plan.n_views = ARRAY_LEN(views);
    open_file(fx);
    begin(fx);
    ok(fx, db_exec(jobfile_of(fx->s)->db, rows, &fx->e));
    ok(fx, commit_to(fx, 1));
    ok(fx, jobfile_reader(&r, &fx->plan, fx->path, &fx->e));
    return r;
}

static void values_of(struct fixture *fx, const struct query_answer *a, struct buf *out)
{
    for (size_t i = 0; i < a->n_rows * a->n_columns; i++) {
        buf_append_str(out, i == 0 ? "" : i % a->n_columns == 0 ? " | " : " ");
        if (value_is_nil(&a->cells[i]))
            buf_append_str(out, "-");
        else if (a->cells[i].type == VALUE_TEXT)
            buf_append_bytes(out, a->cells[i].s);
        else
            ok(fx, value_write_json(&a->cells[i], out, &fx->e));
    }
}

static void check(struct fixture *fx, const struct asked *asked, size_t n)
{
    struct query_reader *r = given_sales(fx);

    for (size_t i = 0; i < n; i++) {
        struct query_request q = {.sql = bytes_str(asked[i].sql)};
        struct query_answer a;
        struct buf got = BUF_EMPTY;
        if (r->ops->run(r, &q, &fx->a, &a, &fx->e) < 0)
            buf_append_str(&got, fx->e.text);
        else
            values_of(fx, &a, &got);
        if (strcmp(buf_cstr(&got), asked[i].answer) != 0 || a.remark != NULL)
            fail_msg("%s\n want %s\n  got %s %s", asked[i].sql, asked[i].answer, buf_cstr(&got),
                     a.remark != NULL ? a.remark : "");
        buf_deinit(&got);
    }
    r->ops->close(r);
}

#define CHECK(table) check(*state, table, ARRAY_LEN(table))
// --- tables ---

static void results_have_their_type(void **state)
{
    // Expressions over times, decimals and booleans are displayed with those types.
    static const struct asked asked[] = {
        {"select sum(price), total(price), avg(price), max(at), min(at), avg(at), "
         "max(is_open), count(at) from sales",
         "22.50 22.5 7.5 2026-01-04T13:30:00.000Z 2026-01-01T11:00:00.000Z "
         "2026-01-03T00:30:00.000Z true 4"},
        {"select price * qty, price + 1, price + 0.005, price * 1.25, price / 2, price / qty, "
         "-price, price % 5 from sales where id = 'a'",
         "12.50 13.50 12.505 15.6250 6.25 12.5 -12.50 2.50"},
        {"select price - fee, price * fee, price / fee, 10 / price, abs(price - 20), "
         "min(price, 10), max(price, fee) from sales where id = 'a'",
         "12.3750 1.562500 100.0 0.8 7.50 10.00 12.5000"},
        {"select round(price * 1.25, 2), round(price), round(price, 1), round(avg(price), 2), "
         "round(weight) from sales where id = 'a'",
         "15.63 13 12.5 12.5 2.0"},
        {"select paid_at - at, at + 3600000, at - 3600000, at / 3600000 * 3600000, at - at % "
         "86400000 from sales where id = 'a'",
         "3600000 2026-01-01T12:00:00.000Z 2026-01-01T10:00:00.000Z 2026-01-01T11:00:00.000Z "
         "2026-01-01T00:00:00.000Z"},
        {"select not is_open, is_open and qty > 1, qty > 1, is_open = 1 from sales where id = "
         "'b'",
         "true false 1 0"},
        {"select case when is_open then price else 0 end, case shop when 'north' then at end, "
         "iif(is_open, 'yes', 'no') from sales order by id",
         "12.50 2026-01-01T11:00:00.000Z yes | 0.00 2026-01-02T12:00:00.000Z no | 0.01 - yes "
         "| 0.00 - no"},
        {"select coalesce(price, 0), coalesce(price, 'none'), coalesce(paid_at, at), "
         "coalesce(paid_at, 'open'), ifnull(is_open, false) from sales where id = 'd'",
         "0.00 none 2026-01-04T13:30:00.000Z open false"},
        {"select sum(price) over (partition by shop order by at), lag(price, 1, 0) over w "
         "from sales where price > 0 window w as (order by at)",
         "12.50 0.00 | 22.49 12.50 | 0.01 9.99"},
        {"select count(*) filter (where price > 9.99), sum(price) filter (where is_open) from "
         "sales",
         "1 12.51"},
        {"select (select max(at) from sales), exists (select 1 from sales where price > 12)",
         "2026-01-04T13:30:00.000Z 1"},
    };

    CHECK(asked);
}

static void views_and_subqueries_keep_types(void **state)
{
    static const struct asked asked[] = {
        {"select * from per_shop order by shop",
         "north 22.49 2026-01-02T12:00:00.000Z 32.48 | south 0.01 2026-01-04T13:30:00.000Z "
         "0.03"},
        {"select id, \"price / 2\" from recent order by id", "b 4.995 | c 0.005 | d -"},
        {"select * from twice order by total", "0.01 0.06 | 22.49 64.96"},
        {"select t.total from (select sum(price) as total from sales) t where t.total > 22.4",
         "22.50"},
        {"select main.per_shop.total from main.per_shop where total < 1", "0.01"},
        {"with d as (select date(at) as day, sum(price) as total from sales group by 1) "
         "select * from d where total > 5",
         "2026-01-01 12.50 | 2026-01-02 9.99"},
        {"with t(a, b) as (select price, at from sales) select a, b from t where a > 10",
         "12.50 2026-01-01T11:00:00.000Z"},
        {"with recursive h(h) as (select min(at) from sales union all select h + 86400000 "
         "from h where h < '2026-01-03') select h from h",
         "2026-01-01T11:00:00.000Z | 2026-01-02T11:00:00.000Z | 2026-01-03T11:00:00.000Z"},
        {"select price from sales where price > 1 union select qty from sales where id = 'c' "
         "order by 1",
         "3.00 | 9.99 | 12.50"},
        {"select price from sales where price > 10 union all select note from sales where id "
         "= 'a'",
         "12.50 | 0150"},
        {"select id, price from sales union all select 'sum', sum(price) from sales order by "
         "price desc limit 1",
         "sum 22.50"},
        {"select a.shop, sum(a.qty * b.price) as t from sales a join sales b using (id) group "
         "by 1",
         "north 32.48 | south 0.03"},
        {"select * from (select id, price from sales) natural join (select id, at from sales "
         "where price > 10)",
         "a 12.50 2026-01-01T11:00:00.000Z"},
    };

    CHECK(asked);
}

static void comparisons_convert(void **state)
{
    // A constant is coerced to the other operand's type, on either side of any comparison.
    static const struct asked asked[] = {
        {"select id from sales where at >= '2026-01-02' and '2026-01-03' > at", "b"},
        {"select id from sales where at between '2026-01-01' and '2026-01-02 23:00' order by "
         "id",
         "a | b"},
        {"select id from sales where at in ('2026-01-01T11:00:00Z', '2026-01-03 13:30') order "
         "by id",
         "a | c"},
        {"select id from sales where at > 1767355200000 order by id", "c | d"},
        {"select id from sales where at > unixepoch('2026-01-03')", "c | d"},
        {"select id from sales where at / 1000 > unixepoch('2026-01-04')", "d"},
        {"select id from sales where at > datetime('2026-01-03', '+1 day')", "d"},
        {"select id from sales where date(at) = '2026-01-02'", "b"},
        {"select id from sales where at like '2026-01-03%'", "c"},
        {"select id from sales where price > 10", "a"},
        {"select id from sales where price = 12.5 and price = '12.50' and 12.50 = price", "a"},
        {"select id from sales where price >= 9.985 and price <= 9.995", "b"},
        {"select id from sales where price > fee order by id", "a | b | c"},
        {"select id from sales where price > weight order by id", "a | b"},
        {"select id from sales where price in (select fee * 100 from sales) order by id", "a | c"},
        {"select id from sales where price = (select max(price) from sales)", "a"},
        {"select id from sales where (shop, price) in (('north', 12.5), ('south', 0.01)) "
         "order by id",
         "a | c"},
        {"select id from sales where case price when 12.5 then 1 end", "a"},
        {"select id from sales where is_open = 'true' order by id", "a | c"},
        {"select id from sales where is_open is false", "b"},
        {"select id from sales where price is not null and at is not '2026-01-01T11:00Z' "
         "order by id",
         "b | c"},
        {"select shop from sales group by shop having sum(price) > 20", "north"},
        {"select price as p from sales where p > 10", "12.50"},
        {"select id from sales where strftime('%H', at) = 11 or strftime('%d', at) < 3 order by id",
         "a | b"},
        {"select id from sales where note = 0150 or note = 1.10 order by id", "a | b"},
        {"select shop from sales group by shop having sum(qty) = '3' and sum(qty) < '12'"
         " order by 1",
         "north | south"},
        {"select id from sales where qty < '10' and qty <> '' order by id", "a | b | c"},
    };

    CHECK(asked);
}

static void numeric_times_compare(void **state)
{
    // Results of unixepoch() and julianday(), also in arithmetic, are converted when they are
    // compared with a time column.
    static const struct asked asked[] = {
        {"select id from sales where at > unixepoch('2026-01-04') - 3600", "d"},
        {"select id from sales where at > unixepoch('2026-01-14') - 10*86400", "d"},
        {"select id from sales where at between unixepoch('2026-01-03') - 43200 and "
         "unixepoch('2026-01-03')",
         "b"},
        {"select id from sales where at > 3600 + unixepoch('2026-01-03') order by id", "c | d"},
        {"select id from sales where at > unixepoch('2026-01-04') / 86400 * 86400", "d"},
        {"select id from sales where at > (unixepoch('2026-01-04') - 60) / 60 * 60", "d"},
        {"select id from sales where at > strftime('%s', '2026-01-04')", "d"},
        {"select id from sales where at > strftime('%s', '2026-01-04') - 3600", "d"},
        {"select id from sales where at > cast(strftime('%s', '2026-01-04') as integer) - 60", "d"},
        {"select id from sales where at > max(unixepoch('2026-01-04') - 60, 0)", "d"},
        {"select id from sales where at > coalesce(unixepoch('2026-01-04'), 0)", "d"},
        {"select id from sales where at > (select unixepoch('2026-01-04') - 60)", "d"},
        {"with x as (select unixepoch('2026-01-04') as s) select id from sales, x where at > s - "
         "60",
         "d"},
        {"select id from sales where at > unixepoch('2026-01-04') * 1000 - 3600000", "d"},
        {"select id from sales where at > julianday('2026-01-04')", "d"},
        {"select id from sales where at > julianday('2026-01-05') - 0.75", "d"},
        {"select id from sales where at >= round(julianday('2026-01-04'))", "d"},
        {"select id from sales where at > (julianday('2026-01-04') - 2440587.5) * 86400", "d"},
        {"select id from sales where at > (julianday('2026-01-04') - 2440587.5) * 86400000", "d"},
        {"select id from sales where julianday(at) > julianday('2026-01-05') - 1", "d"},
        {"select id from sales where unixepoch(at) > unixepoch('2026-01-05') - 86400", "d"},
        {"select id from sales where unixepoch(at) > julianday('2026-01-04')", "d"},
        {"select id from sales where at > datetime(unixepoch('2026-01-04') - 60, 'unixepoch')",
         "d"},
        {"select (unixepoch('2026-01-01T11:00:10') - at) / 1000 from sales where id = 'a'", "10"},
        {"select date('2026-01-04') - date('1990-05-01')", "36"},
        {"select id from sales where strftime('%Y', at) > strftime('%Y', '2026-01-01') - 1 "
         "order by id limit 1",
         "a"},
        {"select id from sales where at > date('2026-01-04') - 7",
         "date('2026-01-04') - 7 is arithmetic on the year: write date('now', '-7 days') to get "
         "another day"},
        {"select id from sales where date(at) > date('2026-01-04') - 7",
         "date('2026-01-04') - 7 is arithmetic on the year: write date('now', '-7 days') to get "
         "another day"},
        {"select id from sales where at > current_date - 7",
         "current_date - 7 is arithmetic on the year: write date('now', '-7 days') to get another "
         "day"},
    };

    CHECK(asked);
}

static void dates_compare_in_any_format(void **state)
{
    static const struct asked asked[] = {
        {"select id from sales where datetime(at) < '2026-01-02T09:00:00Z'", "a"},
        {"select id from sales where datetime(at) = '2026-01-02 12:00:00.000'", "b"},
        {"select id from sales where datetime(at) >= '2026-01-03 13:30:00.001'", "d"},
        {"select id from sales where '2026-01-02T13:00+01:00' = datetime(at)", "b"},
        {"select id from sales, (select '2026-01-03T09:00Z' as since) where datetime(at) >= since "
         "order by id",
         "c | d"},
        {"select id from sales where datetime(at) = '2026-01-02' || 'T13:00+01:00'", "b"},
        {"select id from sales where date(at) >= 20260104", "d"},
        {"select id from sales where date(at) in ('2026/01/02', '2026-01-03T00:00Z') order by id",
         "b | c"},
        {"select id from sales where date(at) between '2026-01' and '2026-01-01'", "a"},
        {"select id from sales where date(at) between '2026-01-04' and '2026-02-31'", "d"},
        {"select id from sales where datetime(at, 'Asia/Tokyo') = '2026-01-02T21:00'", "b"},
        {"select id from sales where datetime(at, 'Asia/Tokyo') = '2026-01-02T12:00Z'", "b"},
        {"select id from (select id, date(at) as day from sales) where day = 20260102", "b"},
        {"select datetime(strftime('%s', at)), time(at / 1000, 'Asia/Tokyo'), date(at, "
         "'UNIXEPOCH'), date('86400', 'unixepoch') from sales where id = 'b'",
         "2026-01-02 12:00:00 21:00:00 2026-01-02 1970-01-02"},
    };

    CHECK(asked);
}

static void what_sqlite_would_misread_is_refused(void **state)
{
    static const struct asked asked[] = {
        {"select id from sales where at > date('now', '-1 week')",
         "'-1 week' is not a date modifier: write '-7 days' (seconds, minutes, hours, months, "
         "years), 'start of day' (month, year) or 'weekday 1'"},
        {"select date('now', 'Asia/Tokyo', 'start of week')",
         "'start of week' is not a date modifier: write '-7 days' (seconds, minutes, hours, "
         "months, years), 'start of day' (month, year) or 'weekday 1'"},
        {"select strftime('%Q', at) from sales where id = 'b'",
         "'%Q' is not a strftime format: write it with %Y %m %d %H %M %S %f %j %w %W %s"},
        {"select strftime('YYYY', at) from sales where id = 'b'",
         "'YYYY' is not a strftime format: write it with %Y %m %d %H %M %S %f %j %w %W %s"},
        {"select strftime(at, '%Y') from sales where id = 'b'",
         "strftime takes the format first: strftime('%Y-%m', at)"},
        {"select date('today')",
         "'today' is not a date for SQLite's functions: write '2026-03-05 10:00' or 'now'"},
        {"select id from sales where date(at) = 'today'",
         "'today' is not a date: write 2026-03-05T10:00:00Z"},
        {"select id from sales where at > 2026-01-03",
         "2026-01-03 is arithmetic: write a date in quotes, '2026-01-03'"},
        {"select id from sales where date(at) = 2026/01/03",
         "2026/01/03 is arithmetic: write a date in quotes, '2026/01/03'"},
        {"select id from sales where at > 2461000.5",
         "2461000.5 is not a time: a numeric time is whole milliseconds since 1970: write "
         "2026-03-05T10:00:00Z"},
        {"select id from sales where at > -315619200",
         "-315619200 is not a time: in milliseconds that is late in 1969. Seconds? Multiply by "
         "1000: \"at * 1000\""},
        {"select id from sales where qty = '1,200'",
         "'1,200' is not a number: write digits and at most a point, as in 1200.5"},
        {"select round(1234, -2)",
         "round does not accept negative digits: for hundreds write round(x / 100.0) * 100"},
    };

    CHECK(asked);
}

static void casts_of_other_databases(void **state)
{
    static const struct asked asked[] = {
        {"select cast('2026-03-05 10:00' as date), cast(null as date), cast('2026-03-05' as "
         "timestamptz)",
         "2026-03-05 - 2026-03-05T00:00:00.000Z"},
        {"select id from sales where at >= cast('2026-01-04' as date)", "d"},
        {"select cast(datetime(at, 'Pacific/Kiritimati') as date) from sales where id = 'b'",
         "2026-01-03"},
        {"select cast(shop as string), cast(price as string), cast('[1]' as json) from sales where "
         "id = 'b'",
         "north 9.99 [1]"},
        {"select cast(price as numeric(10,1)), cast(price as decimal(10)), cast(qty as "
         "decimal(38,2)) from sales where id = 'b'",
         "10.0 10 2.00"},
        {"select 15 / cast(10 as numeric), 100 * cast(1 as decimal) / 8, cast(10 as numeric), 15 / "
         "10",
         "1.5 12.5 10 1"},
    };

    CHECK(asked);
}

static void local_days(void **state)
{
    // A time zone can be a modifier of SQLite's date functions, or a suffix of a time literal.
    static const struct asked asked[] = {
        {"select date(at, 'Asia/Tokyo'), time(at, 'Asia/Tokyo'), datetime(at, 'America/New_York'), "
         "strftime('%H', at, 'Asia/Kolkata') from sales where id = 'b'",
         "2026-01-02 21:00:00 2026-01-02 07:00:00 17"},
        {"select date('2026-02-28T23:00:00Z', 'Europe/Berlin'), "
         "date('2026-03-29T22:00:00Z', 'Europe/Berlin', '-1 day')",
         "2026-03-01 2026-03-29"},
        {"select date(1767222000, 'unixepoch', 'Europe/Berlin', 'start of month')", "2026-01-01"},
        {"select id from sales where at >= '2026-01-04 Asia/Tokyo'", "d"},
        {"select id from sales where at < '2026-01-02T21:00:01 Asia/Tokyo' order by id", "a | b"},
        {"select id from sales where at = '2026-01-02T21:00 Asia/Tokyo'", "b"},
        {"select id from sales where date(at, 'Pacific/Kiritimati') = '2026-01-04'", "c"},
        {"select cast(date('2026-01-04', 'Asia/Tokyo') as time)", "2026-01-03T15:00:00.000Z"},
        {"select id from sales where at >= date('2026-01-04T13:00Z', 'Europe/Berlin')", "d"},
        {"select date(at, 'Asia/Tokyo'), count(*) from sales where paid_at is null group by 1",
         "2026-01-02 1 | 2026-01-04 1"},
        {"select date(null, 'Asia/Tokyo')", "-"},
        {"select date(at, 'Europe/Atlantis') from sales",
         "unknown time zone \"Europe/Atlantis\": use a name such as \"Europe/Oslo\", and check "
         "that the system's tz database is installed"},
        {"select unixepoch(at, 'Asia/Tokyo') from sales",
         "unixepoch is always in UTC: write unixepoch(x), or compare a time with '2026-03-01 "
         "Asia/Tokyo'"},
        {"select id from sales where at > '2026-01-04T00:00:00 01:00'", "d"},
    };

    CHECK(asked);
}

static void letters_of_every_script(void **state)
{
    static const struct asked asked[] = {
        {"select lower('ÆRØ'), upper('ærø'), lower(null)", "ærø ÆRØ -"},
        {"select 'ÆRØ' like 'ærø', 'ærø' like 'Æ%', 'SÜD' like 's_d', 'x' like 'Ü', 'A' like 'a'",
         "1 1 1 0 1"},
        {"select 'Ü%' like 'ü!%' escape '!', 'Üb' like 'ü!%' escape '!'", "1 0"},
        {"select count(*) from (select 'Ærø' as town union all select 'ÆRØ') group by lower(town)",
         "2"},
        {"select id from sales where lower(is_open) = 'false'", "b"},
    };

    CHECK(asked);
}

static void sums_are_converted_whole(void **state)
{
    // An expression that is compared with a decimal is scaled as a whole.
    static const struct asked asked[] = {
        {"select id from sales where price > qty - 1 order by id", "a | b"},
        {"select id from sales where qty + qty < price order by id", "a | b"},
        {"select id from sales where price between qty - 1 and qty + 9 order by id", "b"},
        {"select sqrt(price + 3.5) from sales where id = 'a'", "4.0"},
        {"select (price + qty) / 2 from sales where id = 'a'", "6.75"},
        {"select coalesce(price, qty - 1) from sales where id = 'a'", "12.50"},
    };

    CHECK(asked);
}

static void functions_receive_displayed_values(void **state)
{
    // String and date functions receive strings and dates; casts change the type.
    static const struct asked asked[] = {
        {"select date(at), time(at), datetime(at, '+1 day'), strftime('%Y-%m', at), "
         "unixepoch(at) from sales where id = 'a'",
         "2026-01-01 11:00:00 2026-01-02 11:00:00 2026-01 1767265200"},
        {"select datetime(at / 1000, 'unixepoch'), datetime(at, 'unixepoch') from sales where "
         "id = 'a'",
         "2026-01-01 11:00:00 2026-01-01 11:00:00"},
        {"select group_concat(price, ';') from (select price from sales order by id)",
         "12.50;9.99;0.01"},
        {"select price || ' EUR', substr(at, 1, 10), length(price), upper(is_open) from sales "
         "where id = 'a'",
         "12.50 EUR 2026-01-01 5 TRUE"},
        {"select json_object('price', price, 'at', at, 'open', is_open) from sales where id = "
         "'a'",
         "{\"price\":\"12.50\",\"at\":\"2026-01-01T11:00:00.000Z\",\"open\":true}"},
        {"select cast(price as text), cast(price as real), cast(price as integer), cast(at as "
         "integer), cast(at as date) from sales where id = 'a'",
         "12.50 12.5 12 1767265200000 2026-01-01"},
        {"select cast('3.999' as decimal(10,2)), cast('2026-01-01' as time), cast('true' as "
         "bool), cast(qty as decimal(5,1)) from sales where id = 'a'",
         "4.00 2026-01-01T00:00:00.000Z true 1.0"},
    };

    CHECK(asked);
}

static void nonsense_is_refused(void **state)
{
    // Meaningless expressions are rejected with a hint about what to write.
    static const struct asked asked[] = {
        {"select at + '1 day' from sales",
         "text cannot be added to a time: write a number of milliseconds, or datetime(at, '+1 "
         "day')"},
        {"select id from sales where at > price",
         "price is a decimal and cannot be compared with at, a time"},
        {"select sum(at) from sales", "times cannot be summed: sum(a - b) gives milliseconds"},
        {"select id from sales where at > 'soon'",
         "'soon' is not a time: write 2026-03-05T10:00:00Z"},
        {"select id from sales where qty < 'much'", "'much' is not a number"},
        {"select id from sales where price = 'much'", "'much' is not a number"},
        {"with recursive n(n) as (select 0 union all select n + price from n, sales where id "
         "= 'a' and n < 30) select n from n",
         "n of n starts as integer but continues as a decimal: start with cast(... as "
         "decimal(18,2))"},
    };

    CHECK(asked);
}

static void range_frames_count_in_the_unit_of_their_term(void **state)
{
    // The column `price` holds null, 0.01, 9.99 and 12.50.
    static const struct asked asked[] = {
        {"select count(*) over (order by price range between 3 preceding and 2.509 following)"
         " from sales order by id",
         "2 | 1 | 1 | 1"},
        {"select count(*) over (w range 2.51 preceding), count(*) over v from sales window w as"
         " (order by price), v as (order by price desc range (2 + 0.51) preceding) order by id",
         "2 1 | 1 2 | 1 1 | 1 1"},
        {"select count(*) over (order by cast(price as decimal(38,18)) range 2.51 preceding)"
         " from sales order by id",
         "2 | 1 | 1 | 1"},
        {"select count(*) over (order by at range 90000000 preceding) from sales order by id",
         "1 | 2 | 1 | 2"},
        {"select count(*) over (order by at range '1 day' preceding) from sales",
         "the offset '1 day' of a range frame must be a number: over a time it counts "
         "milliseconds, "
         "so a day is 86400000"},
        {"select count(*) over (order by date(at) range 7 preceding) from sales",
         "date(at) is text, so a range frame cannot measure distances in it: order by a time and "
         "count milliseconds, or by julianday(date(x)) and count days"},
    };

    CHECK(asked);
}

static void stored_integers_never_show(void **state)
{
    // Wherever a decimal appears in a statement, SQL sees its value, not the stored scaled integer.
    static const struct asked asked[] = {
        {"select id from sales where (price, qty) = (select 9.99, 2)", "b"},
        {"select id from sales where (price, qty) between (9, 0) and (10, 0)", "b"},
        {"select id from sales order by id limit (select round(max(fee) * 2, 2) from sales)", "a"},
        {"select at * price / at from sales where id = 'a'", "12.5"},
        {"select json_extract(price, '$') from sales where id = 'a'", "12.5"},
        {"select price & 1 from sales",
         "price is a decimal, which bitwise operators do not accept: write cast(x as integer)"},
        {"select count(*) from sales where price = 9.9900000000000000001 or price < -0.001", "0"},
        {"select cast(price * 1000000000000000 - 0.01 as integer) from sales where id = 'a'",
         "12499999999999999"},
        {"select price * 1000000000000000000 from sales", SQL_DECIMAL_OVERFLOW},
        {"select sum(price * 7000000000000000) from sales",
         "integer overflow: a sum has more than 18 digits. For up to 38, write "
         "sum(cast(x as decimal(38,2))) with the scale of x"},
    };

    CHECK(asked);
}

#define WIDE "(select id, qty, fee, cast(price - 9.99 as decimal(30,2)) as w from sales)"

static void wide_decimals_are_evaluated_by_value(void **state)
{
    // The wide decimal column w holds 2.51, 0.00, -9.98 and null.
    static const struct asked asked[] = {
        {"select id from " WIDE " where w", "a | c"},
        {"select not w, w and 1, w is true, iif(w, 1, 2), case when w then 1 end, sign(w),"
         " cast(w as bool) from " WIDE " where id = 'b'",
         "1 0 0 2 - 0 false"},
        {"select id from " WIDE " where w in (0, -9.98, '7') and w < fee and w > -1e1", "b | c"},
        {"select id from " WIDE " where w in (select price - 9.99 from sales where qty = 1)", "a"},
        {"select w * (1 + 0.19), w % 3, w / 2, abs(w), ceil(w), - -w, w || '!', w + null,"
         " json_array(w) from " WIDE " where id = 'c'",
         "-11.8762 -0.98 -4.99 9.98 -9 -9.98 -9.98! - [\"-9.98\"]"},
        {"select cast(w as text), cast(w as real), cast(w as numeric), cast(w as decimal(5,1)),"
         " cast(w as int) from " WIDE " where id = 'c'",
         "-9.98 -9.98 -9.98 -10.0 -9"},
        {"select coalesce(w, 0.125), coalesce(w, 'none'), lag(w, 1, 1) over (order by id) "
         "from " WIDE " order by w limit 1",
         "0.125 none -9.98"},
        {"select sum(w), avg(w), total(w), count(distinct w), sum(distinct w) from " WIDE,
         "-7.47 -2.490000 -7.470000000000001 3 -7.47"},
        {"select w from " WIDE
         " where qty = 1 union select fee from sales where qty = 2 order by 1",
         "0.5000 | 2.5100"},
        {"select w * 1e37 * 100 from " WIDE, DECIMAL_OVERFLOW ": round() the operands"},
    };

    CHECK(asked);
}

static void views_work_in_plain_sqlite(void **state)
{
    struct fixture *fx = *state;
    struct query_reader *r = given_sales(fx);
    int64_t n;

    ok(fx, db_query_int(jobfile_of(fx->s)->db, "SELECT count(*) FROM recent", &n, &fx->e));
    assert_int_equal(n, 3);
    ok(fx,
       db_query_int(jobfile_of(fx->s)->db, "SELECT count(\"price / 2\") FROM recent", &n, &fx->e));
    assert_int_equal(n, 2);
    ok(fx, db_query_int(jobfile_of(fx->s)->db, "SELECT count(*) FROM lettered", &n, &fx->e));
    assert_int_equal(n, 1);
    r->ops->close(r);
}

const struct CMUnitTest sql_types_tests[] = {
    T(views_work_in_plain_sqlite),
    T(results_have_their_type),
    T(views_and_subqueries_keep_types),
    T(comparisons_convert),
    T(functions_receive_displayed_values),
    T(nonsense_is_refused),
    T(numeric_times_compare),
    T(sums_are_converted_whole),
    T(dates_compare_in_any_format),
    T(what_sqlite_would_misread_is_refused),
    T(casts_of_other_databases),
    T(local_days),
    T(letters_of_every_script),
    T(range_frames_count_in_the_unit_of_their_term),
    T(stored_integers_never_show),
    T(wide_decimals_are_evaluated_by_value),
};
const size_t n_sql_types_tests = sizeof sql_types_tests / sizeof sql_types_tests[0];
