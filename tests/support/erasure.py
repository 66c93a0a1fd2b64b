# SPDX-License-Identifier: Apache-2.0
"""A search for personal data on disk that shares no code with leat, and a job that erases.

    register(server, "ann")                 # its personal fields hold marker("ann")
    forget(server, "ann")
    places(server.data, marker("ann"))      # {"topic people.events", "table _leat_results", ...}
    report = purge(server)
    assert search(server.data, marker("ann")) == []

| kind of place | name | meaning |
| --- | --- | --- |
| topic | the topic | any file of a partition, also below its start |
| state log | the job | the same for a job's state topic |
| table | the table | a live row |
| database | the file | anywhere in an SQLite file |
| free pages | | a page on an SQLite file's freelist |
| wal | | a write-ahead log |
| set aside | | damaged/, replaced/, *.truncated and *.discarded |
| file | the file | any other file, such as a piece of a backup |

The server may be running: databases are only opened as copies.
"""

import base64
import contextlib
import errno
import hashlib
import json
import os
import re
import shutil
import sqlite3
import struct
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from tests.support.command_client import send
from tests.support.decompression import layers
from tests.support.server import Server, leat

PEOPLE = """job "people" { version = %(version)d, edition = 4, %(options)s }
local person = entity "person" { %(personal)s state = { spent = 0 },
  evolve = function(s, e)
    s.contact = e.data.email or s.contact
    s.spent = s.spent + (e.data.amount or 0)
  end }
person:command "register" { create = true, path = "/people/:id",
  params = { email = "text", name = "text?" },
  decide = function(c, s, ctx) ctx:event("Registered", c) end }
person:command "change" { path = "/people/:id/email", params = { address = "text", fail = "text?" },
  decide = function(c, s, ctx)
    if c.fail == "reject" then ctx:reject("refused", "cannot use " .. c.address) end
    if c.fail == "error" then error("cannot check " .. c.address) end
    ctx:event("Changed", { email = c.address })
  end }
person:command "buy" { path = "/people/:id/purchases", params = { amount = "integer" },
  decide = function(c, s, ctx) ctx:event("Bought", c) end }
person:command "forget" { path = "/people/:id/forget",
  decide = function(c, s, ctx) ctx:event "Forgotten"; %(erase)s end }

local contacts = table "contacts" [[ id text primary key, email text, name text ]] %(history)s
local totals = table "totals" [[ id text primary key, spent integer ]]
person:events() :map(function(e, ctx)
  if e.type == "Bought" then ctx.db.totals:add(e.id, { spent = e.data.amount })
  elseif e.type == "Forgotten" then ctx.db.contacts:delete(e.id)
  else ctx.db.contacts:put { id = e.id, email = e.data.email, name = e.data.name } end
end)
query "contacts" { sql = "select * from contacts order by id" }
query "totals" { sql = "select * from totals order by id" }
%(more)s
"""
SET_ASIDE = re.compile(r"(^|/)(damaged|replaced)/|\.(truncated|discarded)")
STATE_TOPIC = "__job_state."


def job_code(version: int = 1, options: str = "", more: str = "", history: bool = True,
             erases: bool = True) -> str:
    """Returns the job `people`, which deletes a forgotten person's row and has no outputs."""
    return PEOPLE % {"version": version, "options": options, "more": more,
                     "history": '{ history = "30d" }' if history else "",
                     "personal": 'personal = { "email", "name" },' if erases else "",
                     "erase": "ctx:erase()" if erases else ""}


def marker(name: str, repeats: int = 4) -> str:
    """Returns a string that repeats ten letters, so any 19 bytes of it are enough to find it."""
    return "".join(chr(97 + b % 26) for b in hashlib.sha256(name.encode()).digest()[:10]) * repeats


def command(server: Server, path: str, body: Any = None, status: int = 200,
            key: str | None = None) -> Any:
    """Sends a command to /people/PATH with an idempotency key, and returns its result."""
    answer = send(server, f"/people/{path}", body, key or uuid.uuid4().hex)
    assert answer.status in ((200, 201) if status == 200 else (status,)), answer.body
    return answer.json


def register(server: Server, who: str) -> Any:
    return command(server, who, {"email": f"{marker(who)}@example.org", "name": marker(who)})


def forget(server: Server, who: str) -> Any:
    return command(server, f"{who}/forget")


def purge(server: Server, *args: str, job: str = "people", code: int | None = 0) -> Any:
    """Runs `leat purge` to its end, and returns the report."""
    done = leat("purge", job, "--yes", "--json", *args, "--data", server.data, code=code)
    assert done.out, done
    return json.loads(done.out)


# --- the search ---

class Hit(NamedTuple):
    kind: str
    name: str
    path: str  # relative to the searched directory

    @property
    def place(self) -> str:
        return f"{self.kind} {self.name}".strip()


def encodings(text: str) -> set[bytes]:
    """Returns the forms in which the text's shortest repeating part may be stored."""
    token = text[:(text + text).index(text, 1)]
    raw, escaped = token.encode(), json.dumps(token)[1:-1]
    forms = {form.encode() for form in (
        token, token.upper(), escaped, json.dumps(escaped)[1:-1],
        json.dumps(token, ensure_ascii=False)[1:-1], "".join(f"\\u{ord(c):04x}" for c in token),
        raw.hex(), raw.hex().upper())}
    for shift in range(3):  # only the characters that the neighbouring bytes do not affect
        for encode in (base64.b64encode, base64.urlsafe_b64encode):
            forms.add(encode(bytes(shift) + raw)[(shift * 8 + 5) // 6:(shift + len(raw)) * 8 // 6])
    return forms


def contains(data: bytes, forms: set[bytes]) -> bool:
    content = b"\0".join(layers(data))
    return any(form in content for form in forms)


@contextlib.contextmanager
def copy_of(database: Path) -> Iterator[sqlite3.Connection]:
    """Opens a copy. One that is torn ends the block early; its bytes are searched all the same."""
    with tempfile.TemporaryDirectory() as folder:
        for suffix in ("-wal", ""):
            with contextlib.suppress(FileNotFoundError):
                shutil.copyfile(f"{database}{suffix}", f"{folder}/db{suffix}")
        with (contextlib.closing(sqlite3.connect(f"{folder}/db")) as db,
              contextlib.suppress(sqlite3.DatabaseError)):
            db.text_factory = bytes
            yield db


def search_database(database: Path, forms: set[bytes]) -> Iterator[tuple[str, str]]:
    with copy_of(database) as db:
        for name, in db.execute("select name from sqlite_schema where type = 'table'").fetchall():
            rows = db.execute(f'select * from "{name.decode()}"')
            if contains(b"\0".join(v for row in rows for v in row if isinstance(v, bytes)), forms):
                yield "table", name.decode()
        if contains(free_pages(db.serialize()), forms):
            yield "free pages", ""


def free_pages(data: bytes) -> bytes:
    size = int.from_bytes(data[16:18])
    size = 65536 if size == 1 else size
    trunk, pages = int.from_bytes(data[32:36]), set()
    with contextlib.suppress(struct.error):
        while trunk and trunk not in pages:
            at = (trunk - 1) * size
            pages.add(trunk)
            trunk, n = struct.unpack_from(">II", data, at)
            pages.update(struct.unpack_from(f">{n}I", data, at + 8))
    return b"".join(data[(page - 1) * size:page * size] for page in sorted(pages))


def topic_names(data: str | Path) -> dict[str, str]:
    """Returns the topics of a data directory, by the names of their directories."""
    with copy_of(Path(data, "meta.db")) as db:
        return {str(uuid.UUID(bytes=id_)): name.decode()
                for id_, name in db.execute("select id, name from topics")}
    return {}


def read_data(file: Path) -> bytes:
    """Returns a file's content, or nothing if it is one hole, as the reserve of disk space is."""
    with file.open("rb", buffering=0) as stream:
        try:
            stream.seek(0, os.SEEK_DATA)
        except OSError as e:
            if e.errno == errno.ENXIO:
                return b""
        stream.seek(0)
        return stream.read()


def search_file(root: Path, path: str, forms: set[bytes]) -> Iterator[tuple[str, str]]:
    file = root / path
    data = read_data(file)
    is_database = data.startswith(b"SQLite format 3\0") and not SET_ASIDE.search(path)
    if is_database:  # a compressed value that spans pages is only found in its row
        yield from search_database(file, forms)
    if not contains(data + b"\0" + os.fsencode(path), forms):
        return
    if SET_ASIDE.search(path):
        yield "set aside", ""
    elif is_database:
        yield "database", file.name
    elif path.endswith("-wal"):
        yield "wal", ""
    elif match := re.match(r"(.*)/topics/([^/]+)/", str(file)):
        topic = topic_names(match[1]).get(match[2], match[2])
        kind = "state log" if topic.startswith(STATE_TOPIC) else "topic"
        yield kind, topic.removeprefix(STATE_TOPIC)
    else:
        yield "file", file.name


def search(directory: str | Path, *markers: str) -> list[Hit]:
    """Returns where any of the markers is, in all files below the directory."""
    root, forms = Path(directory), set().union(*map(encodings, markers))
    assert root.is_dir() and forms, f"nothing to search in {root}"
    hits, seen = [], set()
    # Listing again finds a file that was renamed during the search.
    for _ in range(2):
        files = {Path(folder, name) for folder, _, names in os.walk(root) for name in names}
        for file in (file for file in files - seen if file.is_file() and not file.is_symlink()):
            path = str(file.relative_to(root))
            with contextlib.suppress(FileNotFoundError):
                hits += [Hit(kind, name, path) for kind, name in search_file(root, path, forms)]
                seen.add(file)
    return sorted(hits)


def places(directory: str | Path, *markers: str) -> set[str]:
    return {hit.place for hit in search(directory, *markers)}
