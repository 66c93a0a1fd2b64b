#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory with the additions of job database format 4.

The additions are pass-through fields in state, records buffered in a sort and in a temporal join, a
dead-letter record that blocks later records, wide decimals and time(6).

    tests/golden/data/laws.py LEAT NAME      writes NAME.tar.gz

The number in NAME is the format of the job database.
"""
import os
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Server, leat, until

JOB = """job "books" { version = 1 }
local rates = table "rates" [[ id text primary key, cents integer ]] { history = "36500d" }
from "rates" { time = "at", idle = false } :into(rates)
from "sales" { time = "at", idle = false }
  :join(rates, { on = "id", as = "rate", at = "$time", wait = "1h" })
  :select { "price", "rate.cents" } :to "billed"
from "ticks" { time = "at", idle = false, disorder = "1m" } :by "id" :sort()
  :lag { before = "price" } :select { "price", "before" } :to "moves"
from "entries" :by "account" :process { on = function(v, ctx)
    assert(tonumber(v.amount), "no amount")
    ctx.state.sum = (ctx.state.sum or dec "0") + dec(v.amount)
    return { at = v.at, sum = ctx.state.sum }
  end }
  :into(table "sums" [[ at time(6) primary key, sum decimal(38,18) ]])
"""
TOPICS = ("rates", "sales", "ticks", "entries", "billed", "moves")
SETTINGS = "return { topics = { %s } }" % ", ".join(f"{t} = {{ retention = 'forever' }}"
                                                    for t in TOPICS)
DAY = "2026-01-01T"


def server(folder):
    Path(folder, "books.lua").write_text(JOB)
    return Server(f"{folder}/books.lua", data=f"{folder}/data", settings=SETTINGS,
                  own_registry=False)


def send(s, topic, clock, fields):
    s.leat("produce", topic, stdin=f'{{"at":"{DAY}{clock}Z",{fields}}}\n')
    s.settled("books")


def published(s, topic, n):
    until(f"{topic} has {n} records", lambda: len(s.consume(topic)) >= n)
    return s.leat("consume", topic).out.split()


def sums(s):
    return s.leat("query", "books", "select at, sum from sums order by at", "--csv").out.split()[1:]


def check_and_go_on(path):
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(path) as tar:
            tar.extractall(folder)
        with server(folder) as s:
            first = f"{DAY}10:00:00.000001Z,12345678901234567890.500000000000000000"
            assert sums(s) == [first], sums(s)
            assert published(s, "billed", 0) == []
            send(s, "rates", "10:00:05", '"id":"a","cents":2')
            send(s, "rates", "10:05:00", '"id":"a","cents":3')
            assert published(s, "billed", 1) == ['{"price":1.10,"cents":2}']
            send(s, "ticks", "10:10:00", '"id":"a","price":0')
            assert published(s, "moves", 2) == ['{"price":14.7600}',
                                                '{"price":1e-8,"before":14.7600}']
            send(s, "entries", "10:00:00.000004", '"account":"a","amount":"4"')
            assert sums(s) == [first], "the account is still held"
            leat("dlq", "edit", "books", "--class", "lua", "--find", "one", "--replace", "1",
                 "--retry", "--yes", "--data", s.data)
            until("the account has caught up", lambda: len(sums(s)) == 4)
            assert sums(s)[1:] == [f"{DAY}10:00:00.00000{n}Z,123456789012345678{x}.5{'0' * 17}"
                                   for n, x in ((2, 91), (3, 93), (4, 97))], sums(s)


def make(name):
    with tempfile.TemporaryDirectory() as folder:
        with server(folder) as s:
            send(s, "rates", "09:00:00", '"id":"a","cents":1')
            send(s, "sales", "10:00:10", '"id":"a","price":1.10')
            send(s, "ticks", "10:00:00", '"id":"a","price":14.7600')
            send(s, "ticks", "10:02:00", '"id":"a","price":1e-8')
            for n, amount in enumerate(("12345678901234567890.5", "one", "2"), 1):
                send(s, "entries", f"10:00:00.00000{n}", f'"account":"a","amount":"{amount}"')
            published(s, "moves", 1)
            s.terminate()
        os.unlink(f"{folder}/books.lua")
        folders.pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
