# SPDX-License-Identifier: Apache-2.0
"""A fixed list of view shapes, one for each rule of incremental view maintenance.

They read the tables of view_writes.py. The last view of a shape is called `v`.
"""

from typing import Any

from tests.model.views.view_case import View

SHAPES: dict[str, list[View]] = {}


def shape(name: str, key: str, sql: str, *below: View, **options: Any) -> None:
    SHAPES[name] = [*below, View("v", " ".join(sql.split()), tuple(key.split()), **options)]


# fmt: off
# Filters and joins.
shape("filter", "id", "select id, x, s from a where x > 0")
shape("star", "id", "select * from b")
shape("expressions", "id", """select id, x * 2 + g as y, upper(s) || '!' as u,
      case when x > 1 then 'big' else s end as z, r / 2 as h from a""")
shape("composite_key", "id n", "select id, n, x from c where g is not 1")
shape("text_key", "code", "select code, id, tag from d")
shape("unique_key", "id", "select id, x from d where id is not null")
shape("generated", "id", "select id, twice from e where twice > 0")
shape("nocase_filter", "code", "select code, tag from d where tag = 'p'")
shape("join_one", "id", "select a.id, a.x, b.s from a join b on b.id = a.k")
shape("join_comma", "id", "select a.id, b.x from a, b where b.id = a.k and b.x > a.x")
shape("join_using", "id", "select id, a.x, b.s from a join b using (id)")
shape("join_many", "id other", "select a.id, b.id as other, b.x from a join b on b.g = a.g")
shape("join_chain", "id n", """select c.id, c.n, a.x, b.s from c join a on a.id = c.id
      join b on b.id = a.k""")
shape("join_four", "id n", """select c.id, c.n, a.x, b.s, d.tag from c join a on a.id = c.id
      join b on b.id = a.k join d on d.id = c.k""")
shape("join_composite", "id", "select a.id, c.x from a join c on c.id = a.k and c.n = a.x")
shape("join_key_by_equality", "id n", "select a.id, c.n, c.x from a join c on c.id = a.id")
shape("join_self", "id", "select a.id, p.x from a join a p on p.id = a.k")
shape("join_self_many", "id other", "select a.id, p.id as other from a join a p on p.g = a.g")
shape("join_cycle", "id", """select a.id, d.x from a join b on b.id = a.k
      join d on d.id = b.k and d.g = a.g""")
shape("join_or", "id other", """select a.id, b.id as other from a join b
      on (a.g = b.g and a.x > 1) or (a.g = b.g and b.x < 1)""")
shape("join_is", "id other", "select a.id, b.id as other from a join b on b.x is a.x")
shape("join_text", "id", "select a.id, d.x from a join d on d.code = a.s")
shape("join_nocase", "id code", "select a.id, d.code from a join d on d.tag = a.s")
shape("join_binary", "id code", "select a.id, d.code from a join d on a.s = d.tag")
shape("join_lower", "id code", "select a.id, d.code from a join d on lower(d.s) = lower(a.s)")
shape("join_lower_nocase", "id code", "select a.id, d.code from a join d on upper(a.s) = d.tag")
shape("join_json", "id", "select m.id, b.x from m left join b on b.id = m.doc ->> '$.n'")
shape("join_json_text", "id", "select m.id, d.x from m join d on d.code = m.doc ->> '$.n'")
shape("join_computed_text", "id", """select t.id, d.x from (select id, k + 0 as k from a) t
      join d on d.code = t.k""")
shape("join_computed_key", "id", """select a.id, t.n from a
      left join (select k + g as k, count(*) as n from c group by 1) t on t.k = a.k""")
shape("in_lower", "id", "select id from a where lower(s) in (select lower(s) from b where x > 0)")
shape("nocase_subquery", "id", """select id, (select count(*) from d where d.tag = a.s) as n
      from a""")
shape("cascade", "id", "select e.id, b.x, e.parent from e join b on b.id = e.k")
shape("cascade_self", "id", "select e.id, p.x from e left join e p on p.id = e.parent")
shape("left_one", "id", "select a.id, a.x, b.s from a left join b on b.id = a.k")
shape("left_on", "id", "select a.id, b.s from a left join b on b.id = a.k and b.x > 0 and a.g = 1")
shape("left_where", "id", "select a.id, b.x from a left join b on b.id = a.k where b.x is null")
shape("left_where_link", "id", """select a.id, b.s from a left join b on b.id = a.k
      where b.x is a.x""")
shape("left_anti", "id", "select a.id from a left join b on b.id = a.k where b.id is null")
shape("left_chain", "id", """select a.id, b.x, d.s from a left join b on b.id = a.k
      left join d on d.id = b.k""")
shape("left_then_inner", "id", """select a.id, d.s from a left join b on b.id = a.k
      join d on d.id = b.k""")
shape("left_many", "id n", "select a.id, c.n, c.x from a left join c on c.id = a.id")
shape("left_many_where", "id other", """select a.id, b.id as other from a
      left join b on b.k = a.id where coalesce(b.x, 0) < 2""")
shape("left_many_twice", "id n other", """select a.id, c.n, b.id as other from a
      left join c on c.id = a.id left join b on b.k = a.id""")
shape("left_many_chain", "id other n", """select a.id, b.id as other, c.n from a
      left join b on b.k = a.id left join c on c.id = b.id""")
shape("left_many_anti", "id", "select a.id from a left join c on c.k = a.id where c.n is null")
shape("left_elements", "id place", """select m.id, j.key as place, j.value
      from m left join json_each(m.doc) j""")
shape("join_elements", "x", """select b.x, count(*) as n from (select j.value as k
      from m, json_each(m.doc) j) t join b on b.id = t.k group by b.x""")
shape("left_coalesce", "id", """select a.id, d.x from a left join b on b.id = a.k
      left join d on d.id = coalesce(b.k, 1)""", full_scan=True)
shape("left_is", "id", """select a.id, (select count(*) from d where d.k is b.k) as n
      from a left join b on b.id = a.k""", full_scan=True)
shape("right", "id", "select a.id, b.s from b right join a on b.id = a.k")
shape("full", "id other", "select a.id, b.id as other, a.x from a full join b on b.k = a.k")
shape("full_coalesce", "id", """select coalesce(a.id, b.id) as id, a.x, b.s
      from a full join b on b.id = a.id""")
shape("full_groups", "g", """select coalesce(t.g, u.g) as g, t.n, u.total
      from (select g, count(*) as n from a group by g) t
      full join (select g, sum(x) as total from c group by g) u on u.g is t.g""")
shape("union_all", "side id", """select 'a' as side, id, x from a
      union all select 'b', id, x from b where x > 0""")
shape("union_all_joins", "side id", """select 1 as side, a.id, b.x from a join b on b.id = a.k
      union all select 2, b.id, a.x from b left join a on a.id = b.k""")

# Subqueries.
shape("exists", "id", "select id from a where exists (select 1 from b where b.k = a.id)")
shape("not_exists", "id", """select id, x from a
      where not exists (select 1 from c where c.id = a.id and c.x > a.x)""")
shape("exists_or", "id", """select id from a
      where x > 2 or exists (select 1 from b where b.g = a.g and b.x = 1)""")
shape("exists_nested", "id", """select id from a where exists (select 1 from b where b.k = a.id
      and not exists (select 1 from c where c.id = b.id and c.g = a.g))""")
shape("exists_join", "id", """select id from a where exists
      (select 1 from c join b on b.id = c.k where c.id = a.id and b.x > 0)""")
shape("in", "id", "select id from a where k in (select k from b where x > 0)")
shape("in_correlated", "id", "select id from a where x in (select x from b where b.g = a.g)")
shape("in_value", "id", "select id, k in (select k from b) as found from a", full_scan=True)
shape("in_grouped", "id", """select id from a
      where id in (select id from c group by id having sum(x) > 2)""")
shape("not_in", "id", "select id from a where id not in (select id from b where x > 0)")
shape("not_in_nulls", "id", "select id from a where k not in (select k from b)", full_scan=True)
shape("scalar", "id", "select id, (select s from b where b.id = a.k) as s from a")
shape("scalar_sum", "id", """select id, (select sum(x) from c where c.id = a.id) as total,
      (select count(*) from b where b.g = a.g) as n from a""")
shape("scalar_self", "id", "select id from a where x = (select max(x) from a p where p.g = a.g)")
shape("scalar_limit", "id", """select id,
      (select s from c where c.id = a.id order by x desc, n limit 1) as s from a""")
shape("scalar_padded", "id", """select a.id, (select count(*) from c where c.id = b.k) as n
      from a left join b on b.id = a.k""")
shape("scalar_uncorrelated", "id", "select id from a where x > (select avg(x) from b)",
      full_scan=True)
shape("document", "id", """select id, (select json_group_array(json_object('n', n, 'x', x))
      from c where c.id = a.id) as lines from a""", converted=("lines",))
shape("document_order", "id", """select id, (select json_group_array(x) from
      (select x from c where c.id = a.id order by x desc, n)) as xs from a""", converted=("xs",))
shape("theta_join", "id other", "select a.id, b.id as other from a join b on a.x < b.x",
      full_scan=True)
shape("cross_join", "id other", "select a.id, b.id as other, b.x from a, b", full_scan=True)
shape("text_to_integer", "id code", "select a.id, d.code from a join d on d.code = a.k",
      full_scan=True)

# Groups.
shape("count_sum", "g", """select g, count(*) as n, count(x) as xs, sum(x) as total
      from a group by g""")
shape("avg_total", "g", """select g, avg(x) as mean, total(x) as t, sum(r) as rs, avg(r) as rm
      from a group by g""")
shape("one_row", "", "select count(*) as n, sum(x) as total, max(s) as last from a")
shape("one_row_filter", "", "select count(*) as n, min(x) as low from a where g = 1 and x > 1")
shape("min_max", "g", "select g, min(x) as low, max(x) as high, max(s) as s from a group by g")
shape("min_expression", "g", "select g, min(x * k) as low from a where x <> 0 group by g")
shape("group_two", "g s", "select g, s, count(*) as n from a group by g, s")
shape("group_expression", "odd", "select x % 2 as odd, sum(k) as total from a group by x % 2")
shape("group_alias", "odd", "select x % 2 as odd, count(*) as n from a group by odd")
shape("group_position", "g", "select g, count(*) as n from a group by 1")
shape("group_lower", "tag", "select lower(tag) as tag, count(*) as n from d group by lower(tag)")
shape("group_by_key", "id", """select a.id, a.s, count(c.n) as n from a
      left join c on c.id = a.id group by a.id""")
shape("having", "g", "select g, sum(x) * 2 as y from a group by g having count(*) > 1")
shape("aggregate_filter", "g", """select g, count(*) filter (where x > 0) as n,
      sum(x) filter (where s = 'p') as total, max(x) filter (where k > 2) as high
      from a group by g""")
shape("count_distinct", "g", """select g, count(distinct x) as n, sum(distinct x) as total
      from c group by g""")
shape("count_distinct_filters", "g", """select g, count(*) as n, max(s) as s, sum(x) as total,
      count(distinct x) as xs, count(distinct x) filter (where k < 3) as low,
      count(distinct x) filter (where k >= 3) as high, count(distinct k) as ks,
      count(distinct g) as gs, count(distinct 1) as one from b group by g""")
shape("count_distinct_all", "", """select count(distinct s) as n, avg(distinct r) as mean,
      sum(distinct r) filter (where x > 0) as rs, total(distinct x) as t from a where g > 0""")
shape("count_distinct_collations", "g", """select g, count(distinct tag) as tags,
      count(distinct tag collate binary) as spellings, count(distinct s collate nocase) as n,
      count(distinct (s || substr('  ', x)) collate rtrim) as trimmed,
      count(distinct tag) filter (where code not like '1%') as some from d group by g""")
shape("count_distinct_types", "", """select count(distinct case id % 4 when 0 then g
      when 1 then g * 1.0 when 2 then cast(g as text) else cast(g as blob) end) as n from a""")
shape("count_distinct_typed", "ok", """select ok + 0 as ok, count(distinct price) as n,
      count(distinct at) filter (where price > 1.5) as times, count(distinct doc) as docs,
      sum(distinct price) as total from m group by 1""", converted=("total",))
shape("count_distinct_guarded", "g", """select g,
      count(distinct json_type(s)) filter (where json_valid(s)) as n from a group by g""")
shape("count_distinct_error", "k", """select k, count(distinct json_type(iif(s = 'q', s, x))) as n
      from a group by k""",
      ordered="select k, count(x) > 0 as n from a group by k having total(s = 'q') = 0",
      failing="select distinct k from a where s = 'q'")
shape("count_distinct_overflow", "g", """select g,
      sum(distinct cast((1 << 62) + x * x as integer)) - (1 << 62) as y from a group by g""",
      ordered="select g, max(x * x) as y from a group by g having count(distinct x * x) < 2",
      failing="select 1 from a group by g having count(distinct x * x) >= 2")
shape("group_concat", "g", "select g, group_concat(s, '-') as list from a group by g",
      ordered="""select g, group_concat(s, '-') as list
      from (select * from a order by id) group by g""")
shape("group_array", "g", "select g, json_group_array(x) as list from a group by g",
      ordered="select g, json_group_array(x) as list from (select * from a order by id) group by g",
      converted=("list",))
shape("group_join", "g s", """select a.g, b.s, sum(c.x) as total from c join a on a.id = c.id
      join b on b.id = c.k group by a.g, b.s""")
shape("group_of_groups", "n", """select n, count(*) as groups
      from (select k, count(*) as n from c group by k) group by n""")
shape("join_grouped", "id", """select a.id, t.total from a
      left join (select id, sum(x) as total from c group by id) t on t.id = a.id""")
shape("distinct", "g x", "select distinct g, x from a")
shape("union", "g x", "select g, x from a union select g, x from b")
shape("intersect", "x", "select x from a intersect select x from b")
shape("except", "g x", "select g, x from a except select g, x from c")
shape("set_chain", "x", "select x from a union select x from b except select k from c")
shape("group_union_all", "g", """select g, sum(x) as total from
      (select g, x from a union all select g, x from b) group by g""")

# Windows and limits.
shape("row_number", "id", """select id,
      row_number() over (partition by g order by x, id) as place from a""")
shape("row_number_ties", "g place", """select g, id,
      row_number() over (partition by g order by x) as place from a""",
      ordered="select g, id, row_number() over (partition by g order by x, id) as place from a")
shape("ranks", "id n", """select id, n, rank() over w as r, dense_rank() over w as dense,
      sum(x) over w as running from c window w as (partition by g order by x)""")
shape("lag_frame", "id n", """select id, n, lag(x) over (partition by id order by n) as before,
      sum(x) over (partition by id order by n rows 1 preceding) as pair from c""")
shape("window_whole", "id", "select id, sum(x) over (order by id) as running from a",
      full_scan=True)
shape("top_n", "g place", """select * from (select g, id, x,
      row_number() over (partition by g order by x desc, id) as place from a) where place <= 2""")
for ranking in "rank", "dense_rank":
    shape(f"top_{ranking}", "id n", f"""select * from (select id, n, {ranking}() over
          (partition by g order by x desc nulls first, k) as r from c where n < 3) where r <= 2""")
    shape(f"top_{ranking}_nocase", "code", f"""select * from (select code, {ranking}() over
          (order by tag desc) as r from d) where r < 3""")
    shape(f"top_{ranking}_unique", "code", f"""select * from (select code, {ranking}() over
          (order by nullif(id, 1), id) as r from d) where r <= 3""")
    shape(f"top_{ranking}_types", "id", f"""select * from (select id, {ranking}() over
          (order by iif(id % 2, g, g * 1.0)) as r from a) where r = 2""")
    shape(f"top_{ranking}_of_groups", "g k", f"""select * from (select g, k, {ranking}() over
          (partition by g order by count(distinct x)) as r from c group by g, k) where r = 1""")
shape("top_one", "id place", """select * from (select id, s, row_number() over
      (partition by id order by x nulls last, n desc) as place from c) where place = 1""")
shape("top_n_of_groups", "g place", """select * from (select g, k, sum(x) as sold, row_number()
      over (partition by g order by sum(x) desc, k) as place from c group by g, k)
      where place <= 2""")
shape("limit", "id", "select id, x from a order by x desc, id limit 3")
shape("limit_repeated_term", "id other n", """select b.id, c.id as other, c.n from b
      join c on b.x = c.n order by b.id desc, b.id, c.id, c.n limit 4""")
shape("full_join_on_generated", "y", """select distinct iif(e.x > 1, e.twice, null) as y
      from a full join e on a.g = e.twice""")
shape("limit_ties", "id", "select id, x from a order by x limit 2",
      ordered="select id, x from a order by x, id limit 2")
shape("limit_groups", "k", "select k, count(*) as n from c group by k order by n desc, k limit 2")
shape("limit_join", "id", """select a.id, b.x from a join b on b.id = a.k
      order by b.x, a.id limit 2""")

# Decomposition into stages.
shape("group_is_view", "g", """select g, count(*) as n, sum(x) as total, max(s) as s
      from b group by g""")
shape("group_dependent_nocase", "code", """select d.code, d.tag, d.tag = 'p' as p, count(a.id) as n
      from d left join a on a.k = d.id group by d.code""")
shape("group_key_and_more", "id", """select b.id, b.s, sum(a.x) as total from b
      join a on a.k = b.id group by b.id, b.s""")
shape("group_constant", "g", "select 'all' as scope, g, count(*) as n from a group by 1, 2")
shape("group_only_constant", "one", "select 1 as one, count(*) as n from a group by 'x'")
shape("group_subquery_above", "k", """select k, count(*) as n,
      (select b.s from b where b.id = a.k) as s from a group by k""")
shape("group_subquery_below", "g", """select g, sum((select count(*) from c where c.id = a.id)) as n
      from a where exists (select 1 from b where b.id = a.k) group by g""")
shape("group_count_join", "", "select count(*) as n from a join b on b.id = a.k")
shape("group_guarded", "k", """select k, max(doc ->> '$.n') filter (where doc like '{%') as n
      from m group by k""")
shape("group_ordered_list", "g", """select g, group_concat(id) as list
      from (select * from a order by x, id) group by g""")
shape("group_descending_list", "g", """select g, group_concat(id) as list
      from (select * from a order by x desc, id) group by g""")
shape("group_objects", "g", """select a.g, json_group_array(json_object('id', a.id, 's', b.s)) as l
      from a join b on b.id = a.k group by a.g""", converted=("l",),
      ordered="""select g, json_group_array(json_object('id', id, 's', s)) as l from
      (select a.g, a.id, b.s from a join b on b.id = a.k order by a.id) group by g""")
shape("list_of_limit", "", """select group_concat(id) as list
      from (select id from a order by x desc, id limit 3)""")
shape("list_in_subquery", "id", """with t as (select * from c order by x desc, n)
      select id, (select group_concat(n) from t where t.id = a.id) as list,
      (select count(*) from t where t.id = a.id) as n from a""",
      ordered="""select id, (select group_concat(n) from (select n from c where c.id = a.id
      order by x desc, n)) as list, (select count(*) from c where c.id = a.id) as n from a""")
shape("in_latest", "id", "select id, x from a where id in (select max(id) from a group by g)")
shape("in_having", "id", """select id from a where id in
      (select id from c group by id having count(*) > 1)""")
shape("in_limit", "id", "select id from a where k in (select id from b order by x, id limit 2)")
shape("in_except", "id", "select id from a where k in (select k from b except select k from c)")
shape("scalar_first", "id", "select id, (select s from b order by x desc, id) as s from a",
      full_scan=True)
shape("scalars_only", "", "select (select count(*) from a) as n, (select max(x) from b) as high")
shape("distinct_of_groups", "n", "select distinct count(*) as n from c group by id")
shape("distinct_limit", "x", "select distinct x from c order by x desc limit 2")
shape("union_limit", "x", "select x from a union select x from b order by 1 desc limit 3")
shape("union_then_all", "side x", """select 'ab' as side, x from (select x from a union select x
      from b) union all select 'c', id from c group by id""")
shape("union_all_groups", "side g", """select 'a' as side, g, count(*) as n from a group by g
      union all select 'b', g, sum(x) from b group by 1, g""")
shape("limit_of_ordered", "id", "select * from (select id, x from a order by x desc, id) limit 2")
shape("limit_of_limit", "id", """select * from (select id, x from a order by x, id limit 4)
      order by id desc limit 2""")
shape("limit_negative", "id", "select id from a where x > 0 limit -1")
shape("limit_of_window", "id", """select id, rank() over (partition by g order by x) as r from a
      order by r desc, id limit 3""")
shape("window_nocase", "code", """select code, count(*) over (partition by tag) as n,
      row_number() over (partition by tag order by code) as place from d""")
shape("window_nested_partitions", "id n", """select id, n, sum(x) over (partition by id) as total,
      count(*) over (partition by g, id) as peers from c""")
shape("window_join", "id", """select a.id, lead(b.s, 1, 'none') over
      (partition by b.g + 1 order by a.id) as next from a join b on b.id = a.k""")
shape("window_peers", "id", """select id, first_value(s) over (partition by g order by x) as s
      from a""", ordered="""select id, first_value(s) over (partition by g order by x, id) as s
      from a""")
shape("top_one_by_partition", "k", """select k, id from (select k, id, row_number() over
      (partition by k order by x desc nulls first, id) as place from a where g > 0)
      where place = 1""")
shape("top_one_joined", "id", """select a.id, t.x from a left join (select id, x, row_number() over
      (partition by id order by n desc) as place from c) t on t.id = a.id and t.place = 1""")
shape("top_nocase", "tag place", """select * from (select code, tag, row_number() over
      (partition by tag order by s collate nocase, code) as place from d) where 3 > place""")
shape("top_by_expression", "y place", """select * from (select coalesce(x, 0) as y, id, row_number()
      over (partition by coalesce(x, 0) order by k, id) as place from a) where place <= 2""")
shape("top_shared", "id", """with t as (select id, g, row_number() over (partition by g order by id)
      as place from a) select t.id, u.id as second from t
      left join t u on u.g = t.g and u.place = 2 where t.place = 1""")
shape("affinity_of_stored", "id", "select id from (select id, x + 0 as y, s from a) where s = y")
shape("affinity_of_count", "g s", """select g, s, s = count(*) as p
      from a group by g, s""")
shape("group_by_view_key", "g", """select w.g, w.n, count(*) as m from w join b on b.g = w.g
      group by w.g""", View("w", "select g, count(*) as n from a group by g", ("g",)))
shape("window_of_groups", "g", """select g, sum(sum(x)) over (partition by g % 2) as total
      from a group by g""")
shape("limit_by_subquery", "id", """select id, x from a
      order by (select count(*) from c where c.id = a.id) desc, id limit 2""")
shape("mixed_types", "id", """select id, coalesce(x, 'none') as y, coalesce(r, 0) as z,
      case when x > 0 then x else r end as w, coalesce(s, 5) as u, nullif(x, 's') as t from a""")
# Statements that fail on some rows.
VALID = "(s is null or json_valid(s))"
shape("error_row", "id", "select id, json_extract(s, '$') + x as y from a",
      ordered=f"select id, json_extract(s, '$') + x as y from a where {VALID}",
      failing=f"select 1 from a where not {VALID}")
shape("error_join", "id", "select a.id, json_type(b.s) as t from a join b on b.id = a.k",
      ordered=f"""select a.id, json_type(b.s) as t from a
      join (select * from b where {VALID}) b on b.id = a.k""",
      failing=f"select 1 from a join (select * from b where not {VALID}) b on b.id = a.k")
shape("error_overflow", "g", """select g, sum(iif(x > 1, 1 << 62, 0)) as total from a
      group by g""",
      ordered="""select g, sum(iif(x > 1, 1, 0)) << 62 as total from a group by g
      having total(x > 1) < 2""",
      failing="select 1 from a group by g having total(x > 1) >= 2")
shape("error_partition", "id", """select id,
      count(json_type(nullif(nullif(nullif(s, 'p'), 'P'), ''))) over (partition by k) as n
      from a""",
      ordered="""select id, count(nullif(s = '1', 0)) over (partition by k) as n from a
      where not exists (select 1 from a o where o.k is a.k and o.s = 'q')""",
      failing="select distinct k from a where s = 'q'")

# Composition and types.
shape("cte_twice", "g other", """with t as (select g, count(*) as n from a group by g)
      select t.g, u.g as other from t join t u on u.n = t.n""")
shape("on_plain_view", "id", "select a.id, w.x from a join w on w.id = a.k",
      View("w", "select id, x from b where x > 0", materialized=False))
shape("on_view", "x", "select x, count(*) as n from w group by x",
      View("w", "select a.id, b.x from a join b on b.id = a.k", ("id",)))
shape("diamond", "id", "select w.id, u.n from w left join u on u.g = w.g",
      View("w", "select id, g from a where x > 0", ("id",)),
      View("u", "select g, count(*) as n from w group by g", ("g",)))
shape("typed", "id", "select id, at, price, ok, doc from m where price > 1.5 or ok",
      converted=("at", "price", "ok", "doc"))
shape("typed_groups", "k", """select k, sum(price) as total, max(at) as last, count(ok) as n
      from m group by k""", converted=("total", "last"))
# A test reads a plain view with the stored integers, so `ordered` converts the times itself.
DAYS = """select date(cast(at as integer) / 1000, 'unixepoch', '+%d hours') as day, count(*) as n
      from m group by 1"""
shape("typed_days", "day", "select date(at) as day, count(*) as n from m group by date(at)",
      ordered=DAYS % 0)
shape("typed_plain_view", "day", "select day, count(*) as n from w group by day",
      View("w", "select date(at) as day from m", materialized=False), ordered=DAYS % 0)
shape("time_zone", "day", """select date(at, 'Europe/Berlin') as day, count(*) as n from m
      group by 1""", ordered=DAYS % 1)
shape("json_extract", "n", "select doc ->> '$.n' as n, count(*) as docs from m group by 1")
# fmt: on
