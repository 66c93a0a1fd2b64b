#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Negative controls: a healthy life is sabotaged, and the invariant in question must notice."""

import argparse
import gzip
import signal
import sys
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.lifecycle import plans
from tests.model.lifecycle.changes import Reload, Switch
from tests.model.lifecycle.deployments import Automate, Deploy
from tests.model.lifecycle.erasures import Purge
from tests.model.lifecycle.events import RevokeToken
from tests.model.lifecycle.hostings import Hosting
from tests.model.lifecycle.machines import Response, Site
from tests.model.lifecycle.models import Shop
from tests.model.lifecycle.oracle import INVARIANTS, Violation
from tests.support.raw_kafka import batch
from tests.support.runner import BUILD

# Each control: its function, the invariant, and a part of the message.
CONTROLS = []


def control(invariant: str, message: str, needs_switches: bool = False):
    """Only a build with failpoints has fail switches."""
    return lambda function: CONTROLS.append((function, invariant, message, needs_switches))


def hurry(life):
    """Shortens the waits, when the next one that does not succeed at once can never succeed."""
    life.limit_s = 0


def output(life, name: str):
    return next(o for o in life.service.outputs if o.name == name)


def intercept(m, prefix: str, response: Response):
    real = m.request
    m.request = lambda path, *rest: response if path.startswith(prefix) else real(path, *rest)


@control("durable", "has acknowledged")
def lost_topic(life):
    life.choose("leader").admin("topics", "delete", "products", "--yes")
    life.choose("leader").admin("topics", "create", "products")
    with life.model() as shop:
        shop.add_product("new")
    life.check_outputs()


@control("durable", "mirror orders")
def lost_row(life):
    life.bi.sql("delete from orders where id = 'o1'")
    life.check_outputs()


@control("correct", "mirror orders")
def wrong_value(life):
    life.bi.sql("update orders set price = price + 1")
    life.check_outputs()


@control("correct", "appended order_log")
def repeated_row(life):
    life.bi.sql("insert into order_log select * from order_log limit 1")
    life.check_outputs()


@control("correct", "topic reviews.published")
def foreign_record(life):
    life.clients.consumer.call(lambda c: c.produce("reviews.published", 0, batch([(b"k", b"{}")])))
    life.check_outputs()


@control("correct", "webhook /orders")
def delivery_under_a_new_id(life):
    request = life.partner.accepted("/orders")[0]
    life.partner.requests.append(type(request)(**vars(request) | {"headers": {"webhook-id": "x"}}))
    life.check_outputs()


@control("reply", "exists")
def repeat_without_the_key(life):
    with life.model() as shop:
        shop.command("open", {"id": "ann", "cents": 1}, version=1)
    life.check_outputs()


@control("progress", "webhook /")
def unannounced_outage(life):
    life.partner.stop()
    life.outages.add("receiver")
    life.traffic(1)
    life.check_outputs()
    life.outages.clear()
    life.service.outputs = [output(life, "webhook /orders")]
    hurry(life)
    life.check_outputs()


@control("fresh", "old rows")
def frozen_answers(life):
    m, path = life.choose("leader"), "/q/orders/accounts"
    old = life.clients.request(m, path, life.limit_s)
    life.traffic(4)
    life.check_outputs()
    intercept(m, path, old)
    life.sick.add(m)
    hurry(life)
    life.wait("progress", lambda: life.check_answers(m))


@control("status", "lacks the problem")
def unreported_fault(life):
    hurry(life)
    life.await_problem("parked")


@control("status", "reports")
def lasting_problem(life):
    with life.model() as shop:
        shop.produce("reviews", "stray", b"\xff")
    life.await_problem("parked")
    life.check_outputs()
    life.check_service = life.hosting.check_redundancy = lambda: None
    hurry(life)
    life.check_all()


@control("probe", "passes /healthz/serving")
def lying_probe(life):
    m = life.choose("leader")
    m.kill()
    life.sick.add(m)
    intercept(m, "/healthz/serving", Response(200, "ok"))
    hurry(life)
    life.wait("probe", lambda: life.check_probe(m))


@control("login", "refuses a valid token")
def removed_token(life):
    life.hosting.token("remove", life.token_name, "--yes")
    life.traffic(1)


@control("login", "accepts a removed token")
def token_that_stays(life):
    event = RevokeToken()
    event.prepare(life)
    life.hosting.token = lambda *args, on: ""
    intercept(life.choose("leader"), "/q/", Response(200, "[]"))
    hurry(life)
    event.afterwards(life)


@control("alive", "crashed")
def crash(life):
    life.choose("leader").process.send_signal(signal.SIGKILL)
    life.choose("leader").process.wait()
    life.traffic(1)


@control("alive", "no advice")
def exit_without_advice(life):
    m = life.choose("leader")
    m.write("leat.lua", "error 'broken'")
    life.operator.restart(m)
    life.traffic(1)


def sabotage_file(life, old: str, new: str):
    """Makes the operator deploy code that differs from the edit that the model expects."""
    m = life.choose("leader")
    real = m.write
    m.write = lambda name, text: real(name, text.replace(old, new))


def deploy(life, event):
    event.prepare(life)
    event.begin(life)
    life.load.allow(0)


@control("owed", "has 0 of 1 entries")
def lost_deadline(life):
    sabotage_file(life, '"400ms"', '"400d"')
    deploy(life, Switch("shorter-timeout"))
    life.service.outputs = [output(life, "topic orders.events")]
    hurry(life)
    life.check_outputs()


@control("owed", "repeats Placed at 2")
def more_repeats_than_announced(life):
    life.service.expect_change()
    life.service.allow_repeats("orders", "appended")
    row = "select * from order_log where id = 'o1' and type = 'Placed'"
    life.bi.sql(f"insert into order_log {row}")
    life.check_outputs()
    life.bi.sql(f"insert into order_log select * from ({row} limit 1) again")
    life.check_outputs()


@control("keyed", "changelog ratings")
def stale_changelog(life):
    sabotage_file(life, ':to "ratings"', ':to "elsewhere"')
    deploy(life, Switch("filter"))
    life.traffic(8)
    life.service.outputs = [output(life, "changelog ratings")]
    hurry(life)
    life.check_outputs()


@control("advice", "leat reload")
def refused_change(life):
    sabotage_file(life, "as top", "as as")
    hurry(life)
    deploy(life, Reload("column"))


@control("erased", "serves")
def erasure_without_a_purge(life):
    life.service.customers.declare()
    life.service.customers.erase()
    life.check_outputs()
    life.service.customers.expect_purged()
    life.check_outputs()


@control("erased", "stray")
def copy_that_a_purge_misses(life):
    event, data = Purge("first"), life.choose("leader").data
    event.prepare(life)
    segments = b"".join(path.read_bytes() for path in data.glob("topics/*/*/*.log"))
    (data / "stray").write_bytes(gzip.compress(segments))
    event.begin(life)
    event.afterwards(life)


def automatic_with(life, switch: str):
    """Restarts the server with a fail switch, and moves `reviews` to automatic versions."""
    m = life.choose("leader")
    m.env["LEAT_FAIL"] = switch
    life.operator.restart(m)
    life.live_through([Automate("reviews")])


@control("asked", "switch-replay-incomplete", needs_switches=True)
def deployment_that_ignores_lost_input(life):
    """The build then finds the loss, and asks to accept rows that are missing."""
    automatic_with(life, "deploy_ignores_losses")
    deploy(life, Deploy("filter", expires=True))


@control("asked", "knows no cause", needs_switches=True)
def branch_that_renumbers_operators(life):
    automatic_with(life, "positional_ids")
    deploy(life, Deploy("branch", expires=True))


@control("deployed", "still runs")
def success_without_a_deployment(life):
    life.live_through([Automate("reviews")])
    life.operator.save = lambda job, version: None
    deploy(life, Deploy("filter"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--invariants", nargs="+", choices=INVARIANTS, default=list(INVARIANTS))
    options = plans.parse_options(parser)
    assert {invariant for _, invariant, *_ in CONTROLS} == set(INVARIANTS)
    missed = 0
    with ExitStack() as stack:
        site = Site(stack)
        for sabotage, invariant, message, needs_switches in CONTROLS:
            if invariant not in options.invariants or (needs_switches and BUILD == "release"):
                continue
            with plans.new_life(site, plans.Plan(options.seed, Shop, Hosting, []), options) as life:
                life.start()
                try:
                    sabotage(life)
                    found = "nothing"
                except Violation as violation:
                    found = str(violation)
            is_noticed = found.startswith(invariant) and message in found
            missed += not is_noticed
            print(
                f"{sabotage.__name__}: {'ok' if is_noticed else 'MISSED'}: {found[:200]}",
                flush=True,
            )
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
