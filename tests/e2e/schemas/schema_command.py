#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat schema`: previewing changes, refusing harmful ones, and a project's schema files."""
import json
import select
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.schema_samples import HUMIDITY, SITE, TEMPERATURE, reading, register, start_job
from tests.support.server import Result, Server, binary, free_port, leat, main, until
from tests.support.topic_samples import commit

FAHRENHEIT = TEMPERATURE | {"unit": "°F"}


class InAProject(unittest.TestCase):
    where: tuple[str, ...] = ()

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))

    def file(self, name: str, text: str) -> str:
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)
        return name

    def schema(self, *words: str, code: int = 0) -> Result:
        done: Result = leat("schema", *words, *self.where, cwd=self.folder, code=code)
        return done

    def answer(self, *words: str, code: int = 0) -> Any:
        return json.loads(self.schema(*words, "--json", code=code).out)

    def verdicts(self, *words: str, code: int = 0) -> dict[str, str]:
        changes = self.answer("check", *words, code=code)["changes"]
        return {c["field"]: c["verdict"] for c in changes}


class OwnRegistry(InAProject):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Server("--topic", "readings=1", "--topic", "alerts=1"))
        cls.where = ("--data", cls.server.data)
        register(cls.server, "readings-value", reading(TEMPERATURE, HUMIDITY))
        start_job(cls.server)

    def test_a_check_names_changes_jobs_and_groups(self) -> None:
        with self.server.connect() as c:
            commit(c, "billing", "readings", 0, 0)
        file = self.file("readings-value.avsc", reading(FAHRENHEIT, SITE))
        out = self.schema("check", file, code=4).out
        for line in (r"readings-value \(1 version, BACKWARD_TRANSITIVE\): .*refused",
                     r'temperature +unit "°C" → "°F" +REFUSED +old and new',
                     r"humidity +removed +REFUSED +.*damp\.lua:2",
                     r'site +new, default "unknown" +fine', r"job damp: would break",
                     r"group billing reads the topic readings"):
            self.assertRegex(out, line)
        self.assertNotIn("the registry reports", out)
        self.assertIn("nothing was registered", self.schema("register", file, code=4).out)
        fine = self.answer("check", self.file(file, reading(TEMPERATURE, HUMIDITY, SITE)))
        self.assertEqual((fine["versions"], fine["jobs"]),
                         ([1], [{"job": "damp", "breaks": False, "outcome": "not touched"}]))
        # With only --registry, the registry itself must refuse a change that would break a job.
        self.where = ("--registry", f"http://{self.server.registry}")
        self.assertEqual(self.verdicts(self.file(file, reading(TEMPERATURE)), code=4),
                         {"humidity": "refused"})

    def test_what_happens_to_a_job_is_reported_once(self) -> None:
        server = Server("--topic", "readings=1")
        server.args.append(server.file("sum.lua", 'job "sum" { version = 1 }\n'
                                       'from "readings" { schema = "heat" } :by "humidity" '
                                       ':aggregate { t = sum "temperature" } :into "sums"'))
        with server:
            register(server, "heat", reading(TEMPERATURE, HUMIDITY))
            until("the job", lambda: server.get("/status").json["jobs"][0]["state"] == "running")
            self.where = ("--data", server.data)
            leat("produce", "readings", "--schema", "heat", "--wait", *self.where,
                 stdin='{"temperature": 1}')
            file = self.file("heat.avsc", reading(FAHRENHEIT, HUMIDITY))
            out = self.schema("check", file, code=4).out
        self.assertEqual(out.count("a reload needs a rebuild"), 1, out)

    def test_a_server_forwards_to_the_registry_that_it_uses(self) -> None:
        settings = f'return {{ registry = "http://{self.server.registry}" }}'
        other = self.enterContext(Server(settings=settings, own_registry=False))
        page = other.get("/v1/schemas/readings-value").json
        self.assertEqual((page["versions"], page["jobs"]), ([1], []))
        self.where = ("--http", other.http)
        file = self.file("readings-value.avsc", reading(FAHRENHEIT, HUMIDITY))
        self.assertEqual(self.verdicts(file, code=4), {"temperature": "refused"})

    def test_the_lifecycle_of_a_subject(self) -> None:
        first = self.file("a%2Fb.avsc", reading(TEMPERATURE))
        second = self.file("second.avsc", reading(TEMPERATURE, {"name": "site", "type": "string"}))
        self.assertRegex(self.schema("register", first).out, r"^registered a/b@1 with id \d+\n")
        self.assertFalse(self.answer("register", first)["new"])
        self.assertRegex(self.schema("check", second, "-s", "a/b", code=4).out,
                         "site +new.* +REFUSED +the new schema cannot read version 1: the writer")
        self.assertEqual(self.answer("config", "a/b", "--level", "forward")["level"], "FORWARD")
        self.assertEqual(self.answer("register", second, "-s", "a/b")["version"], 2)
        self.assertRegex(self.schema("list").out, r"a/b +AVRO +2 +2 +\d+ +FORWARD\n")
        self.assertEqual(json.loads(self.schema("show", "a/b@1").out),
                         json.loads(reading(TEMPERATURE)))
        self.assertRegex(self.schema("diff", "a/b@1", "a/b").out, r"site +new")
        self.assertRegex(self.schema("diff", "a/b", first).out, r"site +removed")
        self.assertIn("its last is 2", self.schema("show", "a/b@3", code=1).err)
        self.assertIn("version 2 of a/b", self.schema("delete", "a/b@latest", code=2).err)
        self.assertEqual(self.answer("delete", "a/b@2", "--yes")["versions"], [2])
        self.assertEqual(self.answer("delete", "a/b", "--permanent", "--yes")["versions"], [1, 2])
        self.assertNotIn("a/b", self.schema("list").out)

    def test_a_change_of_meaning_needs_force_or_another_rule(self) -> None:
        register(self.server, "heat", reading(TEMPERATURE))
        file = self.file("heat.avsc", reading(FAHRENHEIT))
        self.assertEqual(self.answer("config", "heat", "--meaning", "report")["meaning"], "report")
        self.assertEqual(self.verdicts(file), {"temperature": "reported"})
        self.assertEqual(self.answer("config", "heat", "--reset")["meaning"], "refuse")
        self.assertTrue(self.answer("register", file, code=4)["refused"])
        self.assertEqual(self.answer("register", file, "--force")["version"], 2)

    def test_a_pulled_avro_file_is_self_contained(self) -> None:
        register(self.server, "place", reading(SITE, name="Place"))
        register(self.server, "visit", reading({"name": "at", "type": "Place"}),
                 "--reference", "Place=place")
        self.assertEqual([(p["file"], p["state"]) for p in self.answer("pull", "visit", "place@1")],
                         [("schemas/visit.avsc", "written"), ("schemas/place@1.avsc", "written")])
        self.assertEqual((self.folder / "schemas/place@1.avsc").read_text(), """{
  "type": "record",
  "name": "Place",
  "fields": [
    {"name": "site", "type": "string", "default": "unknown"}
  ]
}
""")
        self.assertEqual(self.answer("check", "schemas/visit.avsc")["registered"], 1)
        self.assertRegex(self.schema("pull").out, r"visit +1 +schemas/visit.avsc +unchanged")

    def test_a_pulled_json_schema_has_its_parts_beside_it(self) -> None:
        register(self.server, "cents", '{"type": "integer"}', kind="json")
        register(self.server, "bill", '{"type": "object", "properties": {"sum": {"$ref": "m/c"}}}',
                 "--reference", "m/c=cents@1", kind="json")
        self.file("schemas/bill.avsc", '"long"')
        self.file("schemas/bill.refs/gone", "{}")
        self.schema("pull", "bill")
        self.assertCountEqual([str(p.relative_to(self.folder)) for p in self.folder.glob("*/**/*")],
                              ["schemas/bill.json", "schemas/bill.refs", "schemas/bill.refs/m%2Fc"])
        file = self.file("bill.json", '{"type": "object", "properties": {"sum": {"type": "null"}}}')
        self.assertEqual(self.verdicts(file, code=4), {"sum": "refused"})
        self.where = ()
        self.assertEqual(self.verdicts(file, code=4), {"sum": "refused"})

    def test_mistakes_are_reported(self) -> None:
        self.file("x.avsc", '{"type": "recrod"}')
        self.file("x.json", '{\n"type": "null",}')
        for line, code, said in (("lsit", 2, "did you mean 'list'"), ("show", 2, "show expects"),
                                 ("show readings", 1, "did you mean 'readings-value'"),
                                 ("show x@0", 2, "from 1 to"), ("list --force", 2, "not take"),
                                 ("check x.txt", 2, "--type"), ("check y.avsc", 1, "y.avsc"),
                                 ("check x.avsc", 1, "recrod"), ("check x.json", 1, "line 2 has a"),
                                 ("check x.avsc --reference A=none", 1, "no subject none"),
                                 ("config --level sideways", 2, "BACKWARD")):
            self.assertIn(said, self.schema(*line.split(), code=code).err)

    def test_subjects_are_completed(self) -> None:
        offered = leat("completion", "--words", "--", "schema", *self.where, "show", "re")
        self.assertEqual(offered.out, "readings-value\n")


class Lenient(BaseHTTPRequestHandler):
    """A third-party registry with one version of `heat`, and without leat's semantic checks."""
    verdict: dict[str, Any]

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        known = {"GET /config": {"compatibilityLevel": "BACKWARD"},
                 "GET /subjects/heat/versions": [1],
                 "GET /subjects/heat/versions/1":
                     {"id": 7, "version": 1, "schema": reading(TEMPERATURE)},
                 "POST /compatibility/subjects/heat/versions": self.verdict}
        answer = known.get(f"{self.command} {self.path.split('?')[0]}")
        self.send_response(200 if answer else 404)
        self.end_headers()
        self.wfile.write(json.dumps(answer or {"error_code": 40401, "message": "no"}).encode())

    do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


class ExternalRegistry(InAProject):
    def test_another_registry_is_consulted_and_semantic_rules_still_apply(self) -> None:
        registry = self.enterContext(HTTPServer(("127.0.0.1", 0), Lenient))
        threading.Thread(target=registry.serve_forever, args=[0.01]).start()
        self.addCleanup(registry.shutdown)
        self.where = ("--registry", f"http://127.0.0.1:{registry.server_port}")
        Lenient.verdict = {"is_compatible": True}
        file = self.file("heat.avsc", reading(FAHRENHEIT, SITE))
        self.assertEqual(self.verdicts(file, code=4), {"temperature": "refused", "site": "fine"})
        self.schema("register", file, code=4)
        self.assertIn("semantic rules", self.schema("config", "--meaning", "off", code=1).err)
        self.file(file, reading(TEMPERATURE, SITE))
        self.assertIn("no server was queried", self.schema("check", file).out)
        Lenient.verdict = {"is_compatible": False, "messages": ["not on a Friday"]}
        self.assertIn("the registry reports: not on a Friday",
                      self.schema("check", file, code=4).out)

    def test_commands_and_jobs_report_errors_in_a_file(self) -> None:
        text, file = '{\r\n"type": "object",\r\n"title": "°C"}', "schemas/heat.json"
        self.file("job.lua", 'job "j" { version = 1 }\nfrom "a" { schema = "heat" } :to "b"\n')
        self.file(file, "\ufeff" + text)
        leat("check", "job.lua", cwd=self.folder)
        for saved, said in ((text.encode("utf-16"), " is saved as UTF-16"),
                            (text.encode("cp1252"), ": line 3: not UTF-8"),
                            (text.replace("}", ",}").encode(), ": line 3 has a comma before"),
                            (text.replace(",", "").encode(), ": line 3: expected"),
                            (b"", " is empty"),
                            (json.dumps({"schema": text}).encode(), " is a registry request")):
            (self.folder / file).write_bytes(saved)
            self.assertIn(file + said, self.schema("check", file, code=1).err)
            self.assertIn(file + said, leat("check", "job.lua", cwd=self.folder, code=1).err)

    def test_without_a_registry_the_file_of_the_project_counts(self) -> None:
        file = self.file("heat.avsc", reading(TEMPERATURE, SITE))
        self.assertIn("schemas/heat.avsc does not exist", self.schema("check", file, code=3).err)
        kept = self.file("schemas/heat.avsc", reading(TEMPERATURE))
        self.assertIn("no registry, so compared with " + kept, self.schema("check", file).out)
        self.assertIn("is the same file", self.schema("check", kept, code=3).err)
        self.assertRegex(self.schema("diff", "heat", file).out, "site +new")
        self.schema("check", file, "--registry", f"http://127.0.0.1:{free_port()}", code=3)
        self.assertEqual(self.verdicts(self.file(file, reading(FAHRENHEIT)), code=4),
                         {"temperature": "refused"})
        self.schema("list", code=3)


class Starting(unittest.TestCase):
    def test_wait_lasts_until_the_registry_address_is_published(self) -> None:
        """--wait keeps retrying while the HTTP port is open but admin.json does not exist yet."""
        with Server() as server, socket.create_server(("127.0.0.1", 0)) as port:
            admin = Path(server.data, "admin.json")
            http = f"127.0.0.1:{port.getsockname()[1]}"
            text = admin.read_text().replace(server.http, http)
            later = admin.rename(admin.with_name("later"))
            later.write_text(text)
            port.settimeout(60)
            with subprocess.Popen([binary(), "schema", "list", "--data", server.data, "--http",
                                   http, "--wait", "60s"], stdout=subprocess.DEVNULL) as command:
                for _ in range(2):
                    port.accept()[0].close()
                later.rename(admin)
                while command.poll() is None:
                    if select.select([port], [], [], 0.05)[0]:
                        port.accept()[0].close()
            self.assertEqual(command.returncode, 0)


if __name__ == "__main__":
    main()
