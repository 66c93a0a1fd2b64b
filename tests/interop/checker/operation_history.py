# SPDX-License-Identifier: Apache-2.0
"""A history (the clients' operations and their results) and its file format.

The file is JSON Lines. Its first line describes the run. Each operation then has two lines, one
when it is invoked and one when it completes:

    {"p":7,"T":"invoke","f":"send","t":10312998123,"ops":[["send",3,4711,1700000000000,null]]}
    {"p":7,"T":"ok","f":"send","t":10313551002,"ops":[["send",3,4711,1700000000000,8812]]}

`p` is the process, which runs one operation at a time, and `t` is the monotonic clock in ns. A step
in `ops` is the name of one of the classes below, followed by its fields; trailing fields with a
default may be omitted. A key is a number that identifies a partition, and a value is a number that
identifies a record.

An operation completes as `ok` (it happened), `fail` (it did not and never will) or `info`
(indeterminate; it may still happen at any later time). An operation that never completes counts as
`info`.
"""
import json
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Literal, TextIO, TypeVar, get_args

Outcome = Literal["ok", "fail", "info"]
NEVER = 1 << 63  # greater than every time and every offset


@dataclass(frozen=True)
class Profile:
    """The client settings that determine which guarantees a broker must give."""
    idempotent: bool = True
    read_committed: bool = True
    subscribe: bool = False  # one group shares the partitions; otherwise each client picks its own
    automatic: bool = False  # consumers start at the end and auto-commit
    protocol: str = "classic"  # of groups; "consumer" is KIP-848, and needs librdkafka 2.10


PROFILES = {
    "safe": Profile(),
    "subscribe": Profile(subscribe=True),
    "kip848": Profile(subscribe=True, protocol="consumer"),
    "uncommitted": Profile(read_committed=False),
    "plain": Profile(idempotent=False),
    "defaults": Profile(idempotent=False, subscribe=True, automatic=True),
}


@dataclass
class Send:
    key: int
    value: int
    timestamp: int = 0
    offset: int | None = None  # the acknowledged offset; None without an acknowledgement
    name: str | None = None  # the Kafka record key, in a compacted topic only
    tombstone: bool = False


@dataclass
class Resend:
    """The batch of an earlier send, sent again with the same producer id and sequence."""
    key: int
    value: int
    offset: int


@dataclass
class Poll:
    key: int
    records: list[tuple[int, int]]  # offset and value


@dataclass
class Damage:
    """A record was read whose bytes match none that were sent."""
    key: int
    offset: int
    why: str


@dataclass
class Assign:
    key: int
    offset: int


@dataclass
class Commit:
    group: str
    key: int
    offset: int


@dataclass
class Committed:
    group: str
    key: int
    offset: int  # -1 if the group has committed no offset


@dataclass
class Bounds:
    key: int
    earliest: int
    latest: int


@dataclass
class Lookup:
    key: int
    timestamp: int
    offset: int  # the first offset at or after `timestamp`; -1 if there is none


@dataclass
class Hijack:
    """Another producer took over the transactional id before this client requested its commit."""


@dataclass
class Decide:
    """The client is about to request the commit of its transaction."""
    time: int


@dataclass
class Final:
    """A partition after the last fault, read from its start at both isolation levels."""
    key: int
    stable: int
    end: int
    committed: list[tuple[int, int]]
    uncommitted: list[tuple[int, int]]


@dataclass
class Stuck:
    """The broker made no progress although no fault was active."""
    why: str


Step = (Send | Resend | Poll | Damage | Assign | Commit | Committed | Bounds | Lookup | Hijack
        | Decide | Final | Stuck)
STEPS = {kind.__name__.lower(): kind for kind in get_args(Step)}
S = TypeVar("S")


@dataclass(eq=False)
class Operation:
    process: int
    kind: str
    steps: list[Step]
    start: int = 0
    end: int = NEVER
    outcome: Outcome = "info"
    error: str = ""
    line: int = 0  # the operation's last line in the file

    def each(self, kind: type[S]) -> list[S]:
        return [step for step in self.steps if isinstance(step, kind)]


@dataclass
class Run:
    profile: str = "safe"
    seed: int = 0
    operations: int = 0  # the planned number of operations
    faults: list[str] = field(default_factory=list)
    client: dict[str, object] = field(default_factory=dict)  # the client's version and settings


@dataclass
class History:
    run: Run
    operations: list[Operation]  # in invocation order

    def each(self, kind: type[S]) -> list[tuple[Operation, S]]:
        return [(op, step) for op in self.operations for step in op.steps if isinstance(step, kind)]


class Recorder:
    """Records a history from any number of threads, and writes it to a file as it grows."""

    def __init__(self, file: TextIO, run: Run) -> None:
        self.file, self.lock = file, threading.Lock()
        self.history, self.n_lines = History(run, []), 1
        print(json.dumps(asdict(run)), file=file)

    def write(self, op: Operation, what: str) -> int:
        """Writes one line and returns its time."""
        now = time.monotonic_ns()
        steps = [[type(step).__name__.lower(), *vars(step).values()] for step in op.steps]
        line = {"p": op.process, "T": what, "f": op.kind, "t": now, "ops": steps,
                **({"error": op.error} if op.error else {})}
        self.file.write(json.dumps(line, separators=(",", ":")) + "\n")
        op.line = self.n_lines = self.n_lines + 1
        return now

    @contextmanager
    def operation(self, process: int, kind: str, *steps: Step) -> Iterator[Operation]:
        """Records an operation. The body of the `with` fills in the steps and the outcome."""
        op = Operation(process, kind, list(steps))
        with self.lock:
            op.start = self.write(op, "invoke")
            self.history.operations.append(op)
        try:
            yield op
        finally:
            with self.lock:
                op.end = self.write(op, op.outcome)


class Unreadable(Exception):
    """The file is not a history."""


def read(path: Path) -> History:
    pending: dict[int, Operation] = {}
    number = 1
    with open(path) as file:
        try:
            history = History(Run(**json.loads(file.readline())), [])
            if history.run.profile not in PROFILES:
                raise ValueError(f"no profile {history.run.profile}")
            for number, text in enumerate(file, 2):
                line = json.loads(text)
                if line["T"] == "invoke":
                    op = pending[line["p"]] = Operation(line["p"], line["f"], [], line["t"])
                    history.operations.append(op)
                elif line["T"] in get_args(Outcome):
                    op = pending.pop(line["p"])
                    op.end, op.outcome, op.error = line["t"], line["T"], line.get("error", "")
                else:
                    raise ValueError(f"no outcome {line['T']}")
                op.steps, op.line = [STEPS[name](*rest) for name, *rest in line["ops"]], number
        except (KeyError, TypeError, ValueError) as e:
            raise Unreadable(f"{path}:{number}: not a line of a history: {e}") from None
    return history
