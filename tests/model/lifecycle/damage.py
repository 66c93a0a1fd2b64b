# SPDX-License-Identifier: Apache-2.0
"""Storage faults of one node: a file or directory is missing, shortened, stale or flipped.

A file's kind is its path with the names that vary replaced, such as `topics/INPUT/N/N.log`.
"""

import os
import random
import re
import shutil
from collections import defaultdict
from contextlib import closing, suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from tests.model.lifecycle.clients import Kafka, committed
from tests.model.lifecycle.events import Event, RestartAll
from tests.model.lifecycle.hostings import ThreeNodes
from tests.model.lifecycle.machines import Unavailable

DAMAGES = ("missing", "shortened", "stale", "flipped")
# By topic id. Only people read partition.metadata, so nothing repairs a damaged one.
TOPIC_NAMES: dict[str, str] = {}


def role_of_topic(directory: Path, service) -> str:
    metadata = directory / "partition.metadata"
    if directory.name not in TOPIC_NAMES and metadata.exists():
        if found := re.search(r"name: (.*)", metadata.read_text(errors="replace")):
            TOPIC_NAMES[directory.name] = found[1]
    name = TOPIC_NAMES.get(directory.name, "UNNAMED")
    if name.startswith("_"):
        return name.partition(".")[0]
    if name.endswith((".events", ".commands")):
        return name.rpartition(".")[2].upper()
    return "INPUT" if name in service.inputs else "OUTPUT"


def kinds_in(data: Path, service) -> dict[str, list[Path]]:
    """Returns the relative paths of each kind. A directory's kind ends with a slash."""
    kinds = defaultdict(list, {"./": [Path()]})
    for path in sorted(p for p in data.rglob("*") if p.name != "current.db"):
        parts = list(path.relative_to(data).parts)
        if parts[0] == "topics" and parts[1:]:
            parts[1] = role_of_topic(data / "topics" / parts[1], service)
        elif parts[0] in ("jobs", "editions", "published") and parts[1:]:
            parts[1] = "JOB"
        kind = re.sub(r"\d+", "N", "/".join(parts)) + "/" * path.is_dir()
        kinds[kind].append(path.relative_to(data))
    return kinds


def remove(path: Path):
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def flip_bit(path: Path, rng: random.Random):
    """Flips a bit in a byte that is not zero, since most zeros are unused space."""
    data = bytearray(path.read_bytes())
    data[rng.choice([i for i, byte in enumerate(data) if byte] or [0])] ^= 1 << rng.randrange(8)
    path.write_bytes(data)


def damage(path: Path, old: Path, how: str, rng: random.Random) -> str:
    """Damages a path, of which `old` is an earlier copy. Returns what exactly it has done."""
    files = [p for p in sorted(path.rglob("*")) or [path]
             if p.is_file() and not p.is_symlink() and p.stat().st_size]
    if how == "missing":
        remove(path)
    elif how == "stale":
        remove(path)
        if old.is_dir():
            shutil.copytree(old, path, symlinks=True)
        elif old.exists():
            shutil.copy2(old, path)
    elif how == "flipped":
        for file in files:
            flip_bit(file, rng)
    else:
        for file in files:
            os.truncate(file, rng.randrange(file.stat().st_size))
    return f"{path} is {how}"


@dataclass
class Damage(RestartAll):
    """All machines stop, and the one whose disk is then damaged is favoured in the election.

    In a directory, all files are shortened or flipped. `kind` is a pattern as in the shell.
    """

    kind: str
    how: str
    subject, weight = "everything", 4

    @classmethod
    def draw(cls, rng, hosting):
        if hosting.size == 1:  # there is no other copy, except of what can be computed again
            is_broker = hosting.name != "kafka"
            return cls("leader", "topics/*.index", rng.choice(DAMAGES)) if is_broker else None
        kinds = ["jobs/*", "*"]
        if hosting.name == "cluster":
            kinds += ["topics/*/", "topics/*.log", "topics/*"]
        return cls(rng.choice(("leader", "follower")), rng.choice(kinds), rng.choice(DAMAGES))

    def prepare(self, life):
        super().prepare(life)
        self.old = life.folder / "snapshot"
        if self.how == "stale":
            shutil.rmtree(self.old, ignore_errors=True)
            self.machine.pause()
            shutil.copytree(self.machine.data, self.old, symlinks=True)
            self.machine.resume()
            life.traffic(4)
            life.check_all()

    def matches(self, kind: str) -> bool:
        return fnmatchcase(kind, self.kind) and ("/" in self.kind or "/" not in kind)

    def while_down(self, life):
        data = self.machine.data
        kinds = kinds_in(data, life.service)
        matching = sorted(kind for kind in kinds if self.matches(kind))
        self.hit = life.rng.choice(matching) if matching else None
        if self.hit:
            path = max(kinds[self.hit], key=lambda p: size_of(data / p))
            life.note(f"{self.hit}: " + damage(data / path, self.old / path, self.how, life.rng))

    def afterwards(self, life):
        lead_and_check(life, self.machine)


@dataclass
class DamageWhileRunning(Event):
    """A segment of a running node is flipped or removed, and the node is made to read it.

    The reader is a consumer, for which the node must lead, or `leat verify`.
    """

    role: str
    how: str
    reader: str
    needs, weight = frozenset({"read-repair"}), 3

    @classmethod
    def draw(cls, rng, hosting):
        if not issubclass(hosting, ThreeNodes):
            return None
        how = rng.choice(("flipped", "missing"))
        # A removed file stays readable through its descriptor, so a consumer would find nothing.
        reader = rng.choice(("consumer", "verify")) if how == "flipped" else "verify"
        return cls(rng.choice(("leader", "follower")), how, reader)

    def prepare(self, life):
        self.machine = life.choose(self.role)
        data = self.machine.data
        segments = [
            path
            for kind, paths in kinds_in(data, life.service).items()
            if fnmatchcase(kind, "topics/[A-Z]*/N/N.log")
            for path in paths
            if size_of(data / path)
        ]
        self.segment = data / life.rng.choice(segments)
        self.size = size_of(self.segment)  # the load rests, so these bytes are committed
        self.set_aside = set(data.glob("damaged/*"))

    def begin(self, life):
        life.note(f"{self.segment} is {self.how}")
        if self.how == "missing":
            self.segment.unlink()
        else:
            flip_checked_bit(self.segment, self.size, life.rng)
        life.wait("status", lambda: self.read_until_replaced(life))

    def read_until_replaced(self, life):
        m, partition = self.machine, self.segment.parent
        prefix = f"{partition.parent.name}-{partition.name}-"
        if any(p.name.startswith(prefix) for p in set(m.data.glob("damaged/*")) - self.set_aside):
            return
        if self.reader == "verify":
            m.admin("verify")
        else:
            life.hosting.hand_over(m, life.clients)
            with closing(Kafka([m])) as consumer:
                topic = TOPIC_NAMES[partition.parent.name]
                consumer.call(lambda c: list(committed(c, topic, int(partition.name))))
        raise Unavailable(f"{m} has not replaced its copy")

    def afterwards(self, life):
        lead_and_check(life, self.machine)


def flip_checked_bit(segment: Path, size: int, rng: random.Random):
    """Flips a bit in place, below `size`. No checksum covers a batch's leader epoch, so a read
    cannot notice a change there."""
    with segment.open("r+b", buffering=0) as file:
        data, positions, start = file.read(size), [], 0
        while start < size:
            end = start + 12 + int.from_bytes(data[start + 8 : start + 12])
            positions += [*range(start, start + 12), *range(start + 16, min(end, size))]
            start = end
        position = rng.choice(positions)
        file.seek(position)
        file.write(bytes([data[position] ^ 1 << rng.randrange(8)]))


def lead_and_check(life, m):
    """Lets the node lead, which shows whether its repair is complete."""
    with suppress(Unavailable):
        life.hosting.hand_over(m, life.clients)
    life.traffic(2)
    life.check_all()


def size_of(path: Path) -> int:
    return sum(p.stat().st_size for p in (path, *path.rglob("*")) if p.is_file())
