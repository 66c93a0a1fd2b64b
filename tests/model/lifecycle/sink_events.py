# SPDX-License-Identifier: Apache-2.0
"""Events at the systems around leat: failing keys, silent connections, DDL, and lost rows."""

import re
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass

from tests.e2e.cluster.namespaced_cluster import ip
from tests.model.lifecycle.events import Event
from tests.model.lifecycle.machines import SERVICES, Unavailable
from tests.model.lifecycle.oracle import Log, Rows
from tests.support.postgres_test_server import SqlError
from tests.support.webhook_receiver import DROP

# --- the receiver ---


@dataclass
class FailingKeys(Event):
    """The receiver fails for every second key, and for a run of keys. The others must arrive."""

    how: str
    needs, weight = frozenset({"key-isolation"}), 2
    ROUNDS, RUN = 40, range(6, 30)  # the run is long enough to open a circuit breaker
    # Keys are numbered as they arrive, so a run of dropped requests is an outage to the sink. It
    # must end before the probes have backed off.
    DROPPED_RUN = range(6, 12)

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(("500", "404", "422", "drops")))

    def prepare(self, life):
        self.job, path, field = life.service.keyed_requests
        logs = (o for o in life.service.outputs if isinstance(o, Log))
        self.outputs = [log for log in logs if log.place == "receiver"]
        self.failing, numbers = set(), {}
        run = self.DROPPED_RUN if self.how == "drops" else self.RUN

        def respond(request):
            if request.path != path:
                return None
            number = numbers.setdefault(key := request.json[field], len(numbers))
            if number % 2 and number not in run:
                return None
            self.failing.add(key)
            return DROP if self.how == "drops" else int(self.how)

        for output in self.outputs:
            output.stalled = self.failing
        life.partner.rejection = respond

    def begin(self, life):
        life.traffic(self.ROUNDS)

    def end(self, life):
        def check():
            if life.operator.parked(m := life.choose("leader"), self.job):
                m.admin("dlq", "retry", self.job, "--class", "sink", "--yes")
            for output in self.outputs:
                output.compare(output.read())

        life.partner.rejection = lambda request: None
        life.rest()
        for output in self.outputs:
            output.stalled = set()
        life.wait("progress", check)


@dataclass
class ReceiverLosesRows(Event):
    """The receiver of a view loses its rows, but still drops the ids that it has seen."""

    needs, weight = frozenset({"keyed-webhook", "backfill"}), 2

    def backfill(self, life):
        life.partner.lose_rows("/sites/")
        words = ("outbox", "backfill", "fleet", "partner", "--yes", "--reason", "lost rows")

        def start():
            terminal = life.operator.terminal()
            try:
                terminal.admin(*words)
            except Unavailable as refusal:
                if "`leat nodes raise`" in str(refusal):
                    terminal.admin("nodes", "raise")
                raise

        life.wait("advice", start)

    def begin(self, life):
        self.backfill(life)

    def afterwards(self, life):
        self.backfill(life)  # now no load sends the rows anyway
        life.check_outputs()


# --- connections ---


@dataclass
class SilentConnections(Event):
    """The open connections to a peer get no more packets from it, while new connections work."""

    peer: str
    needs = frozenset({"connection-timeouts"})
    TIMEOUTS_S = 120  # for those of requests, of TCP and of PostgreSQL's sessions

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(("http1", "http2", "postgres")))

    def prepare(self, life):
        self.undo = life.stack.enter_context(ExitStack())
        if self.peer == "http2":
            self.undo.enter_context(life.partner.behind_http2())
        life.traffic(4)
        life.check_outputs()

    def begin(self, life):
        port = life.site.postgres.port if self.peer == "postgres" else life.partner.public_port

        def find() -> list[str]:
            command = ["ss", "-Htn", "state", "established", "src", f"{SERVICES}:{port}"]
            ends = subprocess.check_output(command, text=True).split()[3::4]
            if not (found := [end for end in ends if not end.startswith(SERVICES)]):
                raise Unavailable(f"no connection to {self.peer} is open")
            return found

        for end in life.wait("progress", find):
            host, own = end.split(":")
            rule = f"from {SERVICES} to {host} ipproto 6 sport {port} dport {own} blackhole"
            ip(f"rule add {rule}")
            self.undo.callback(ip, f"rule delete {rule}")
        self.undo.callback(setattr, life, "limit_s", life.limit_s)
        life.limit_s += self.TIMEOUTS_S

    def check(self, life):
        def check_drained(m):  # a request may have arrived, and only lost its response
            if queues := [s for s in life.clients.get(m, "/v1/outbox")["sinks"] if s["queued"]]:
                raise Unavailable(f"{m} still has the queues {queues}")

        for m in life.healthy():
            life.wait("progress", lambda: check_drained(m))

    def end(self, life):
        self.undo.close()


# --- PostgreSQL ---

# Migrations of the table {t}, whose column {c} is a number that the job reads or writes.
MIGRATIONS = {
    "add-column": ["alter table {t} add {new} int not null default 7"],
    "add-and-drop-column": ["alter table {t} add {new} serial", "alter table {t} drop {new}"],
    "retype": ["alter table {t} alter {c} type bigint", "alter table {t} alter {c} type int"],
    "constraint": ["alter table {t} add check ({c} >= 0)"],
    "trigger": [
        "create table {new} (op text); create function {new}() returns trigger language plpgsql "
        "as $$ begin insert into {new} values (tg_op); return null; end $$; create trigger {new} "
        "after insert or update or delete on {t} for each row execute function {new}()"
    ],
    "truncate": ["truncate {t}"],
    "recreate": [
        "create table {new} (like {t} including all); drop table {t}; "
        "alter table {new} rename to {t}"
    ],
}


def execute(session, sql: str):
    try:
        session.sql(sql)
    except SqlError as e:  # such as a deadlock
        raise Unavailable(f"{sql}: {e}") from None


@dataclass
class Migration(Event):
    change: str
    weight, migrations = 2, MIGRATIONS
    LOSE_ROWS = ("truncate", "recreate", "drop", "drop-column")

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(list(cls.migrations)))

    def statements(self, life, table: str, column: str) -> list[str]:
        new = f"added{life.rng.getrandbits(32)}"
        return [sql.format(t=table, c=column, new=new) for sql in self.migrations[self.change]]


class SourceDdl(Migration):
    """The application migrates the captured table, between its writes."""

    needs, subject, turn = frozenset({"cdc"}), "source", 2

    def begin(self, life):
        for sql in self.statements(life, "bins", "units"):
            with life.model() as depot:
                depot.expect_snapshot(is_empty=self.change in self.LOSE_ROWS)
                depot.unsent.append(lambda sql=sql: execute(life.app, sql))
            life.traffic(2)


@dataclass
class SourcePartitions(Event):
    """A partition of the captured table goes through some steps. They have writes between them
    (`slow`), share one transaction (`at-once`), or all happen while leat is `down`."""

    steps: str
    pace: str
    nested: bool = False  # the partition has a partition of its own
    needs, weight, turn = frozenset({"cdc"}), 3, 2
    # The steps that each state of the partition allows, and the states after them.
    NEXT = {
        "absent": {"create": "attached", "create-detached": "detached"},
        "attached": {"fill": None, "truncate": None, "detach": "detached", "drop": "absent"},
        "detached": {"fill": None, "attach": "attached", "drop": "absent"},
    }
    BOUNDS = "for values from ({first}) to ({first} + 10)"
    SQL = {
        "create": f"create table {{p}} partition of bins {BOUNDS} {{nesting}}",
        "create-detached": "create table {p} (like bins including all) {nesting}",
        "fill": "insert into {p} values {row} on conflict (id) do update set units = {row[3]}",
        "truncate": "truncate {p}",
        "attach": f"alter table bins attach partition {{p}} {BOUNDS}",
        "detach": "alter table bins detach partition {p}",
        "drop": "drop table {p}",
    }
    PARTITION_BINS = """create table {p}_root (like bins including all) partition by range (id);
        create table {p}_rest partition of {p}_root for values from (0) to (100);
        insert into {p}_root table bins; drop table bins; alter table {p}_root rename to bins"""

    @classmethod
    def draw(cls, rng, hosting):
        state, steps, length = "absent", [], rng.randint(3, 7)
        ends_absent = rng.random() < 0.5  # the catalog then shows no trace of the partition
        while len(steps) < length:
            allowed = list(cls.NEXT[state])
            steps += rng.choices(allowed, [3 if step == "fill" else 1 for step in allowed])
            state = cls.NEXT[state][steps[-1]] or state
        steps += ["drop"] * (ends_absent and state != "absent")
        return cls(" ".join(steps), rng.choice(("slow", "at-once", "down")), rng.random() < 0.3)

    @property
    def subject(self) -> str:
        return "everything" if self.pace == "down" else "source"

    def prepare(self, life):
        self.first = 100 * life.service.round  # an id above those of the load and earlier events
        self.name, self.state, self.rows = f"bins{self.first}", "absent", {}
        if life.app.one("select relkind from pg_class where oid = 'bins'::regclass") != "p":
            life.service.expect_snapshot(is_empty=False)
            sql = self.PARTITION_BINS.format(p=self.name)
            life.wait("progress", lambda: execute(life.app, sql))
        life.traffic(4)
        life.check_outputs()

    def take_step(self, life, step: str) -> str:
        """Applies a step to the model, and returns its SQL."""
        number = self.first + life.rng.randrange(3)
        row = (number, "bolt", 1, life.rng.randrange(100))
        if step == "fill":
            self.rows[number] = row[1:]
        elif step in ("truncate", "drop"):
            self.rows = {}
        self.state = self.NEXT[self.state][step] or self.state
        ids = range(self.first, self.first + 10)
        life.service.replace_bins(ids, self.rows if self.state == "attached" else {})
        nesting = f"partition by range (id); create table {self.name}_leaf partition of "
        nesting = f"{nesting}{self.name} default" if self.nested else ""
        return self.SQL[step].format(p=self.name, first=self.first, row=row, nesting=nesting)

    def begin(self, life):
        steps = self.steps.split()
        if self.pace == "down":
            life.rest()
            leader = life.choose("leader")
            for m in life.hosting.machines:
                m.kill()
            for sql in [self.take_step(life, step) for step in steps]:
                life.wait("progress", lambda: execute(life.app, sql))
            life.hosting.start_all(leader)
            return
        for group in [[step] for step in steps] if self.pace == "slow" else [steps]:
            with life.model() as depot:
                sql = "; ".join([self.take_step(life, step) for step in group])
                depot.unsent.append(lambda sql=sql: execute(life.app, sql))
            life.traffic(2)


class TargetDdl(Migration):
    """The owner of a mirror's table migrates it. leat restores what that removes."""

    # It begins first, because a paused node may hold a lock on the table.
    needs, subject, turn = frozenset({"mirror", "drift"}), "target", 0
    migrations = MIGRATIONS | {
        "retype": ["alter table {t} alter {c} type numeric using {c} + 0"],
        "drop-column": ["alter table {t} drop {c}"],
        "drop": ["drop table {t}"],
    }

    def begin(self, life):
        mirror(life).is_redefined |= self.change in self.LOSE_ROWS
        for sql in self.statements(life, *life.service.mirrored[1:]):
            life.wait("progress", lambda: execute(life.bi, sql))


def mirror(life) -> Rows:
    return next(o for o in life.service.outputs if o.name == f"mirror {life.service.mirrored[1]}")


@dataclass
class ForeignWrite(Event):
    """Someone else writes to a mirror. leat must report that, with a command that repairs it."""

    how: str
    needs, weight = frozenset({"mirror", "drift"}), 2
    WRITES = {"update": "update {t} set {c} = {c} + 1000", "delete": "delete from {t}"}

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(list(cls.WRITES)))

    def afterwards(self, life):
        """Runs while the load rests, which would overwrite the row."""
        if "drift" not in life.first_capabilities:  # the settings then have the default interval
            return
        job, table, column = life.service.mirrored
        one = f"where ctid = (select ctid from {table} limit 1) returning 1"
        if not life.bi.sql(f"{self.WRITES[self.how].format(t=table, c=column)} {one}"):
            return
        mirror(life).is_redefined = True

        def advice() -> list[str]:
            told = [
                p["sentence"] + m.admin(*p["next"].split()[1:])
                for m in life.healthy()
                for p in life.problems(m)
                if p["code"] == "mirror-drift" and table in p["sentence"]
            ]
            if not (found := re.search(rf"leat (outbox repair {job} \w+)", " ".join(told))):
                raise Unavailable(f"no drift of {table} is reported with its repair: {told}")
            return found[1].split()

        words = [*life.wait("status", advice), "--yes", "--reason", "a foreign write"]
        life.wait("advice", lambda: life.operator.terminal().admin(*words))
        life.check_all()
