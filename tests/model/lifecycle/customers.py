# SPDX-License-Identifier: Apache-2.0
"""The load and the model of the shop's job `customers`.

A customer's address must be in the events until it is erased, and nowhere once it is purged.
Others have the same name, or one that contains it. "c1+" is "c1" who has signed up again, with the
same id and a new address.
"""

import json
import shutil
from pathlib import Path

from tests.model.lifecycle.machines import Machine, Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.support.erasure import marker, search

JOB = "customers"
DECLARATION = {
    "{ keep_results": '{ personal = { "email", "name" }, keep_results',
    'ctx:event "Left"': 'ctx:event "Left"; ctx:erase()',
}


class Customers:
    def __init__(self, shop):
        self.shop, self.life = shop, shop.life
        self.contacts, self.points = shop.table(f"{JOB}/contacts"), shop.table(f"{JOB}/points")
        read = self.contacts.read
        self.contacts.read = lambda machine=None: self.served(read(machine))
        self.events = shop.topic(f"{JOB}.events", self.decode_event)
        self.present: list[str] = []
        self.visitors: dict[int, str] = {}  # by round
        self.erased: set[str] = set()
        self.purged: set[str] = set()
        self.is_declared = False
        self.has_lost_database = False  # and with it what earlier purges have searched
        self.is_unsearched = False  # whether a purge has reported that
        self.may_keep: set[str] = set()  # the tables in which a deletion may have had no effect

    def served(self, response):
        if found := [who for who in self.purged if marker(who) in str(response)]:
            raise Violation("erased", f"a node serves the address of {found}: {response}")
        return response

    def decode_event(self, record) -> tuple:
        e = self.served(json.loads(record.value))
        data = e["data"] or {}
        who = self.visitors.get(data.get("points"))
        if who in self.erased and data["email"] is None and data["name"] is None:
            data = visit(who, data["points"])
        return e["id"], (e["type"], data)

    def command(self, name: str, params: dict, status: int = 200):
        self.shop.unsent.append(self.life.clients.command(JOB, name, params, {"status": status}))

    def next_inputs(self):
        is_new, number = len(self.present) < 3, self.shop.round
        if is_new:
            again = {f"{who}+" for who in self.erased} - self.erased - set(self.present)
            self.present.append(min(again) if again and len(self.erased) % 2 else f"c{number}")
        who = self.visitors[number] = self.present[-1 if is_new else number % 3]
        id_, points = who.rstrip("+"), number if is_new or number % 4 else 0
        data = visit(who, points)
        if points:
            self.contacts.put(id_, (data["email"], data["name"]))
            self.points.add(id_, points)
            self.events.append(id_, ("Visited", data))
        name = "register" if is_new and who == id_ else "visit"
        self.command(name, {"id": id_} | data, 200 if points else 409)

    # --- for events ---

    def declare(self):
        """Makes the job able to erase, in this and all later versions."""
        if self.is_declared:
            return
        self.shop.folder = shutil.copytree(self.shop.folder, self.life.folder / "jobs")
        path = self.shop.folder / f"{JOB}.lua"
        for old, new in DECLARATION.items():
            path.write_text(path.read_text().replace(old, new))
        self.life.operator.reload(JOB, self.shop.versions[JOB], "file")
        self.is_declared = True

    def erase(self) -> str:
        with self.life.model():
            who = self.present.pop(0)
            self.erased.add(who)
            id_ = who.rstrip("+")
            self.contacts.put(id_, None)
            self.events.append(id_, ("Left", {}))
            self.command("leave", {"id": id_})
        return who

    def export(self) -> Path | None:
        """Saves the list of erasures, if there are any."""
        if not self.erased:
            return None
        life, path = self.life, self.life.folder / "erasures"
        words = ("purge", JOB, "--export")
        path.write_text(life.wait("advice", lambda: life.operator.terminal().admin(*words)))
        return path

    def expect_purged(self, erased: set[str] | None = None):
        self.purged |= self.erased if erased is None else erased

    def allow_misdated_rows(self):
        """Follows leat's announcement that a misdated version overrules later deletions."""
        self.may_keep = {"addresses", "addresses__history"}

    def check_disk(self, m: Machine, is_reported_clean: bool = False):
        hits = search(m.data, *map(marker, self.purged)) if self.purged else []
        if self.may_keep and not is_reported_clean:  # the other kinds of place store those tables
            hits = [h for h in hits if h.kind in ("topic", "table") and h.name not in self.may_keep]
        if hits:
            raise Unavailable(f"{m} stores an erased address in {hits}")


def visit(who: str, points: int) -> dict:
    name = "Alexandra Millerton" + "-Smith" * (points % 3 == 2)
    return {"email": f"{points}.{marker(who)}@example.org", "name": name, "points": points}
