# SPDX-License-Identifier: Apache-2.0
"""The 22 queries of TPC-H as materialized views, over small generated tables.

The queries have the benchmark's validation parameters, in SQLite's dialect. Prices are whole
numbers and rates are percentages, so that sums are exact. An `order by` is kept only with a
`limit`, and then ends with a unique key. Addresses and most comments are left out.
"""

import random
import re
from collections.abc import Sequence
from typing import Any

from tests.model.views.view_case import Case, Model, Steps, View, Write
from tests.model.views.view_writes import literal

REVENUE = "l_extendedprice * (100 - l_discount)"

# fmt: off
QUERIES = {
    1: ("l_returnflag l_linestatus", f"""
        select l_returnflag, l_linestatus, sum(l_quantity) as sum_qty,
          sum(l_extendedprice) as sum_base_price, sum({REVENUE}) as sum_disc_price,
          sum({REVENUE} * (100 + l_tax)) as sum_charge, avg(l_quantity) as avg_qty,
          avg(l_extendedprice) as avg_price, avg(l_discount) as avg_disc, count(*) as count_order
        from lineitem where l_shipdate <= date('1998-12-01', '-90 days')
        group by l_returnflag, l_linestatus"""),
    2: ("p_partkey s_suppkey", """
        select s_acctbal, s_name, n_name, p_partkey, p_mfgr, s_phone, s_comment, s_suppkey
        from part, supplier, partsupp, nation, region
        where p_partkey = ps_partkey and s_suppkey = ps_suppkey and p_size = 15
          and p_type like '%BRASS' and s_nationkey = n_nationkey and n_regionkey = r_regionkey
          and r_name = 'EUROPE' and ps_supplycost = (
            select min(ps_supplycost) from partsupp, supplier, nation, region
            where p_partkey = ps_partkey and s_suppkey = ps_suppkey and s_nationkey = n_nationkey
              and n_regionkey = r_regionkey and r_name = 'EUROPE')
        order by s_acctbal desc, n_name, s_name, p_partkey, s_suppkey limit 100"""),
    3: ("l_orderkey o_orderdate o_shippriority", f"""
        select l_orderkey, sum({REVENUE}) as revenue, o_orderdate, o_shippriority
        from customer, orders, lineitem
        where c_mktsegment = 'BUILDING' and c_custkey = o_custkey and l_orderkey = o_orderkey
          and o_orderdate < '1995-03-15' and l_shipdate > '1995-03-15'
        group by l_orderkey, o_orderdate, o_shippriority
        order by revenue desc, o_orderdate, l_orderkey limit 10"""),
    4: ("o_orderpriority", """
        select o_orderpriority, count(*) as order_count from orders
        where o_orderdate >= '1993-07-01' and o_orderdate < date('1993-07-01', '+3 months')
          and exists (select * from lineitem
                      where l_orderkey = o_orderkey and l_commitdate < l_receiptdate)
        group by o_orderpriority"""),
    5: ("n_name", f"""
        select n_name, sum({REVENUE}) as revenue
        from customer, orders, lineitem, supplier, nation, region
        where c_custkey = o_custkey and l_orderkey = o_orderkey and l_suppkey = s_suppkey
          and c_nationkey = s_nationkey and s_nationkey = n_nationkey
          and n_regionkey = r_regionkey and r_name = 'ASIA'
          and o_orderdate >= '1994-01-01' and o_orderdate < date('1994-01-01', '+1 year')
        group by n_name"""),
    6: ("", """
        select sum(l_extendedprice * l_discount) as revenue from lineitem
        where l_shipdate >= '1994-01-01' and l_shipdate < date('1994-01-01', '+1 year')
          and l_discount between 6 - 1 and 6 + 1 and l_quantity < 24"""),
    7: ("supp_nation cust_nation l_year", f"""
        select supp_nation, cust_nation, l_year, sum(volume) as revenue from (
          select n1.n_name as supp_nation, n2.n_name as cust_nation,
            substr(l_shipdate, 1, 4) as l_year, {REVENUE} as volume
          from supplier, lineitem, orders, customer, nation n1, nation n2
          where s_suppkey = l_suppkey and o_orderkey = l_orderkey and c_custkey = o_custkey
            and s_nationkey = n1.n_nationkey and c_nationkey = n2.n_nationkey
            and ((n1.n_name = 'FRANCE' and n2.n_name = 'GERMANY')
              or (n1.n_name = 'GERMANY' and n2.n_name = 'FRANCE'))
            and l_shipdate between '1995-01-01' and '1996-12-31') as shipping
        group by supp_nation, cust_nation, l_year"""),
    8: ("o_year", f"""
        select o_year,
          1.0 * sum(case when nation = 'BRAZIL' then volume else 0 end) / sum(volume) as mkt_share
        from (
          select substr(o_orderdate, 1, 4) as o_year, {REVENUE} as volume, n2.n_name as nation
          from part, supplier, lineitem, orders, customer, nation n1, nation n2, region
          where p_partkey = l_partkey and s_suppkey = l_suppkey and l_orderkey = o_orderkey
            and o_custkey = c_custkey and c_nationkey = n1.n_nationkey
            and n1.n_regionkey = r_regionkey and r_name = 'AMERICA'
            and s_nationkey = n2.n_nationkey and o_orderdate between '1995-01-01' and '1996-12-31'
            and p_type = 'ECONOMY ANODIZED STEEL') as all_nations
        group by o_year"""),
    9: ("nation o_year", f"""
        select nation, o_year, sum(amount) as sum_profit from (
          select n_name as nation, substr(o_orderdate, 1, 4) as o_year,
            {REVENUE} - 100 * ps_supplycost * l_quantity as amount
          from part, supplier, lineitem, partsupp, orders, nation
          where s_suppkey = l_suppkey and ps_suppkey = l_suppkey and ps_partkey = l_partkey
            and p_partkey = l_partkey and o_orderkey = l_orderkey and s_nationkey = n_nationkey
            and p_name like '%green%') as profit
        group by nation, o_year"""),
    10: ("c_custkey c_name c_acctbal c_phone n_name", f"""
        select c_custkey, c_name, sum({REVENUE}) as revenue, c_acctbal, n_name, c_phone
        from customer, orders, lineitem, nation
        where c_custkey = o_custkey and l_orderkey = o_orderkey and o_orderdate >= '1993-10-01'
          and o_orderdate < date('1993-10-01', '+3 months') and l_returnflag = 'R'
          and c_nationkey = n_nationkey
        group by c_custkey, c_name, c_acctbal, c_phone, n_name
        order by revenue desc, c_custkey limit 20"""),
    11: ("ps_partkey", """
        select ps_partkey, sum(ps_supplycost * ps_availqty) as value
        from partsupp, supplier, nation
        where ps_suppkey = s_suppkey and s_nationkey = n_nationkey and n_name = 'GERMANY'
        group by ps_partkey having sum(ps_supplycost * ps_availqty) > (
          select sum(ps_supplycost * ps_availqty) * 0.0001 from partsupp, supplier, nation
          where ps_suppkey = s_suppkey and s_nationkey = n_nationkey and n_name = 'GERMANY')"""),
    12: ("l_shipmode", """
        select l_shipmode,
          sum(case when o_orderpriority = '1-URGENT' or o_orderpriority = '2-HIGH'
              then 1 else 0 end) as high_line_count,
          sum(case when o_orderpriority <> '1-URGENT' and o_orderpriority <> '2-HIGH'
              then 1 else 0 end) as low_line_count
        from orders, lineitem
        where o_orderkey = l_orderkey and l_shipmode in ('MAIL', 'SHIP')
          and l_commitdate < l_receiptdate and l_shipdate < l_commitdate
          and l_receiptdate >= '1994-01-01' and l_receiptdate < date('1994-01-01', '+1 year')
        group by l_shipmode"""),
    13: ("c_count", """
        select c_count, count(*) as custdist from (
          select c_custkey, count(o_orderkey) as c_count
          from customer left outer join orders
            on c_custkey = o_custkey and o_comment not like '%special%requests%'
          group by c_custkey) as c_orders
        group by c_count"""),
    14: ("", f"""
        select 100.00 * sum(case when p_type like 'PROMO%' then {REVENUE} else 0 end)
          / sum({REVENUE}) as promo_revenue
        from lineitem, part
        where l_partkey = p_partkey and l_shipdate >= '1995-09-01'
          and l_shipdate < date('1995-09-01', '+1 month')"""),
    15: ("s_suppkey", f"""
        with revenue0 (supplier_no, total_revenue) as (
          select l_suppkey, sum({REVENUE}) from lineitem
          where l_shipdate >= '1996-01-01' and l_shipdate < date('1996-01-01', '+3 months')
          group by l_suppkey)
        select s_suppkey, s_name, s_phone, total_revenue from supplier, revenue0
        where s_suppkey = supplier_no
          and total_revenue = (select max(total_revenue) from revenue0)"""),
    16: ("p_brand p_type p_size", """
        select p_brand, p_type, p_size, count(distinct ps_suppkey) as supplier_cnt
        from partsupp, part
        where p_partkey = ps_partkey and p_brand <> 'Brand#45'
          and p_type not like 'MEDIUM POLISHED%' and p_size in (49, 14, 23, 45, 19, 3, 36, 9)
          and ps_suppkey not in (
            select s_suppkey from supplier where s_comment like '%Customer%Complaints%')
        group by p_brand, p_type, p_size"""),
    17: ("", """
        select sum(l_extendedprice) / 7.0 as avg_yearly from lineitem, part
        where p_partkey = l_partkey and p_brand = 'Brand#23' and p_container = 'MED BOX'
          and l_quantity < (
            select 0.2 * avg(l_quantity) from lineitem where l_partkey = p_partkey)"""),
    18: ("c_name c_custkey o_orderkey o_orderdate o_totalprice", """
        select c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, sum(l_quantity) as quantity
        from customer, orders, lineitem
        where o_orderkey in (
            select l_orderkey from lineitem group by l_orderkey having sum(l_quantity) > 300)
          and c_custkey = o_custkey and o_orderkey = l_orderkey
        group by c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice
        order by o_totalprice desc, o_orderdate, o_orderkey limit 100"""),
    19: ("", f"""
        select sum({REVENUE}) as revenue from lineitem, part
        where (p_partkey = l_partkey and p_brand = 'Brand#12'
            and p_container in ('SM CASE', 'SM BOX', 'SM PACK', 'SM PKG')
            and l_quantity >= 1 and l_quantity <= 1 + 10 and p_size between 1 and 5
            and l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON')
          or (p_partkey = l_partkey and p_brand = 'Brand#23'
            and p_container in ('MED BAG', 'MED BOX', 'MED PKG', 'MED PACK')
            and l_quantity >= 10 and l_quantity <= 10 + 10 and p_size between 1 and 10
            and l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON')
          or (p_partkey = l_partkey and p_brand = 'Brand#34'
            and p_container in ('LG CASE', 'LG BOX', 'LG PACK', 'LG PKG')
            and l_quantity >= 20 and l_quantity <= 20 + 10 and p_size between 1 and 15
            and l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON')"""),
    20: ("s_suppkey", """
        select s_suppkey, s_name, s_phone from supplier, nation
        where s_suppkey in (
            select ps_suppkey from partsupp
            where ps_partkey in (select p_partkey from part where p_name like 'forest%')
              and ps_availqty > (
                select 0.5 * sum(l_quantity) from lineitem
                where l_partkey = ps_partkey and l_suppkey = ps_suppkey
                  and l_shipdate >= '1994-01-01' and l_shipdate < date('1994-01-01', '+1 year')))
          and s_nationkey = n_nationkey and n_name = 'CANADA'"""),
    21: ("s_name", """
        select s_name, count(*) as numwait from supplier, lineitem l1, orders, nation
        where s_suppkey = l1.l_suppkey and o_orderkey = l1.l_orderkey and o_orderstatus = 'F'
          and l1.l_receiptdate > l1.l_commitdate
          and exists (select * from lineitem l2
                      where l2.l_orderkey = l1.l_orderkey and l2.l_suppkey <> l1.l_suppkey)
          and not exists (select * from lineitem l3
                          where l3.l_orderkey = l1.l_orderkey and l3.l_suppkey <> l1.l_suppkey
                            and l3.l_receiptdate > l3.l_commitdate)
          and s_nationkey = n_nationkey and n_name = 'SAUDI ARABIA'
        group by s_name order by numwait desc, s_name limit 100"""),
    22: ("cntrycode", """
        select cntrycode, count(*) as numcust, sum(c_acctbal) as totacctbal from (
          select substr(c_phone, 1, 2) as cntrycode, c_acctbal from customer
          where substr(c_phone, 1, 2) in ('13', '31', '23', '29', '30', '18', '17')
            and c_acctbal > (
              select avg(c_acctbal) from customer where c_acctbal > 0
                and substr(c_phone, 1, 2) in ('13', '31', '23', '29', '30', '18', '17'))
            and not exists (select * from orders where o_custkey = c_custkey)) as custsale
        group by cntrycode"""),
}
FULL_SCAN = {11, 15, 22}

ORDERS, PARTS, SUPPLIERS, CUSTOMERS = range(1, 17), range(1, 7), range(1, 6), range(1, 11)
NATIONS, REGIONS, AMOUNTS = range(4), range(2), (-50, 10, 200, 350, 900)
DAYS = ("1993-07-01", "1993-10-01", "1994-01-01", "1994-03-09", "1994-08-20", "1995-01-01",
        "1995-09-01", "1996-01-01", "1998-11-30")
PHONES = ("13-555", "31-555", "17-555", "20-555")
# For each table: the number of its key columns, its rows at the start, and each column's values.
SCHEMA: dict[str, tuple[int, int, dict[str, Sequence[Any]]]] = {
    "region": (1, 6, {"r_regionkey": REGIONS, "r_name": ("AMERICA", "ASIA", "EUROPE")}),
    "nation": (1, 12, {
        "n_nationkey": NATIONS, "n_regionkey": REGIONS,
        "n_name": ("BRAZIL", "CANADA", "FRANCE", "GERMANY", "SAUDI ARABIA")}),
    "supplier": (1, 12, {
        "s_suppkey": SUPPLIERS, "s_name": ("S1", "S2", "S3", "S4"), "s_nationkey": NATIONS,
        "s_phone": PHONES, "s_acctbal": AMOUNTS,
        "s_comment": ("fine", "quick", "Customer has Complaints")}),
    "part": (1, 14, {
        "p_partkey": PARTS, "p_name": ("forest green", "forest red", "pale green", "navy"),
        "p_mfgr": ("M1", "M2"), "p_brand": ("Brand#12", "Brand#23", "Brand#34", "Brand#45"),
        "p_type": ("ECONOMY ANODIZED STEEL", "PROMO PLATED BRASS", "MEDIUM POLISHED BRASS"),
        "p_size": (3, 9, 15), "p_container": ("SM BOX", "MED BOX", "LG BOX")}),
    "partsupp": (2, 30, {
        "ps_partkey": PARTS, "ps_suppkey": SUPPLIERS, "ps_availqty": (1, 20, 90, 9000),
        "ps_supplycost": (1, 2, 5, 700)}),
    "customer": (1, 20, {
        "c_custkey": CUSTOMERS, "c_name": ("C1", "C2", "C3"), "c_nationkey": NATIONS,
        "c_phone": PHONES, "c_acctbal": AMOUNTS, "c_mktsegment": ("BUILDING", "MACHINERY")}),
    "orders": (1, 30, {
        "o_orderkey": ORDERS, "o_custkey": CUSTOMERS, "o_orderstatus": ("F", "O"),
        "o_totalprice": AMOUNTS, "o_orderdate": DAYS, "o_shippriority": (0, 1),
        "o_orderpriority": ("1-URGENT", "2-HIGH", "5-LOW"),
        "o_comment": ("none", "plain", "special new requests")}),
    "lineitem": (2, 70, {
        "l_orderkey": ORDERS, "l_linenumber": range(1, 5), "l_partkey": PARTS,
        "l_suppkey": SUPPLIERS, "l_quantity": (1, 10, 20, 50, 160),
        "l_extendedprice": (7, 90, 410), "l_discount": (0, 5, 6, 10), "l_tax": (0, 8),
        "l_returnflag": ("A", "N", "R"), "l_linestatus": ("F", "O"), "l_shipdate": DAYS,
        "l_commitdate": DAYS, "l_receiptdate": DAYS, "l_shipmode": ("AIR", "MAIL", "SHIP"),
        "l_shipinstruct": ("DELIVER IN PERSON", "NONE")}),
}
# fmt: on


def definition(table: str) -> str:
    key, _, columns = SCHEMA[table]
    types = {c: "text" if isinstance(v[0], str) else "integer" for c, v in columns.items()}
    listed = ", ".join(f"{column} {kind} not null" for column, kind in types.items())
    return f"{listed}, primary key ({', '.join(list(columns)[:key])})"


def steps_for(sql: str, tables: Sequence[str], r: random.Random, count: int) -> Steps:
    """Returns upserts and deletes. They prefer the constants that the query names."""

    def row(table: str) -> dict[str, str]:
        return {
            column: literal(r.choices(values, [4 if f"'{v}'" in sql else 1 for v in values])[0])
            for column, values in SCHEMA[table][2].items()
        }

    def insert(table: str, rows: int) -> Write:
        values = ", ".join(f"({', '.join(row(table).values())})" for _ in range(rows))
        whole = ", ".join(f"{column} = excluded.{column}" for column in SCHEMA[table][2])
        return {"sql": f"insert into {table} values {values} on conflict do update set {whole}"}

    def write() -> Write:
        table = r.choices(tables, [SCHEMA[t][1] for t in tables])[0]
        if r.random() < 0.7:
            return insert(table, 1)
        key = list(row(table).items())[: r.randint(1, SCHEMA[table][0])]
        return {"sql": f"delete from {table} where {' and '.join(map(' = '.join, key))}"}

    fill = [insert(table, SCHEMA[table][1]) for table in tables]
    return [fill, *([write() for _ in range(r.randint(1, 20))] for _ in range(count - 1))]


def tpch_case(number: int, steps: int, seed: int = 0) -> Case:
    """Returns the query with writes that change its result in at least a quarter of the steps."""
    key, text = QUERIES[number]
    sql = " ".join(text.split())
    view = View("v", sql, tuple(key.split()), number in FULL_SCAN)
    tables = {table: definition(table) for table in SCHEMA if re.search(rf"\b{table}\b", sql)}
    for attempt in range(300):
        r = random.Random(f"{number} {seed} {attempt}")
        case = Case(f"tpch-{number}", tables, [view], steps_for(sql, list(tables), r, steps))
        if Model(case).changing_steps() >= steps // 4:
            return case
    raise AssertionError(f"no writes change the result of Q{number}")
