#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests servers and commands with an external schema registry: a second leat or a faulty mock.
"""

import base64
import functools
import json
import ssl
import sys
import tempfile
import threading
import unittest
import uuid
from pathlib import Path
from typing import Any

import confluent_kafka

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.external.secured_kafka import KEY_PASSWORD, make_certificates
from tests.support.mock_schema_registry import MockRegistry
from tests.support.schema_validation_client import (
    INVALID_RECORD,
    NOT_ENOUGH_REPLICAS,
    OUT_OF_ORDER,
    ask,
    framed,
    offer,
    record_schema,
    send,
    verdict,
)
from tests.support.server import Result, Server, free_port, leat, main, until

PASSWORD = "s3cret:with@odd/signs"
IN_ORDERS = [{"subject": "orders-value", "version": 1}]
JOB = """job "copy" { version = 1 }
from "free" { schema = "free-value" }
  :to ("orders", { schema = schema "out" { n = "integer" }, format = "avro" })
"""
OnOther = functools.partial(Server, own_registry=False)


def settings(registry: str, schema: str = "required") -> str:
    return (f"return {{ registry = {registry}, "
            f'topics = {{ orders = {{ schema = "{schema}" }}, free = {{}} }} }}')


def listed(url: str, code: int, **more: Any) -> Result:
    return leat("schema", "list", "--registry", url, code=code, **more)


class AnotherLeat(unittest.TestCase):
    def test_the_broker_and_the_commands_use_it(self) -> None:
        with (Server() as other,
              OnOther(settings=settings(f'"http://{other.registry}"', "decoded")) as server,
              server.connect() as c):
            ask(other, "POST", "/subjects/a%2Fb%20c/versions", {"schema": record_schema("Part")})
            whole = {"type": "record", "name": "Whole",
                     "fields": [{"name": "p", "type": "shop.Part"}]}
            made = ask(other, "POST", "/subjects/orders-value/versions", {
                "schema": json.dumps(whole),
                "references": [{"name": "shop.Part", "subject": "a/b c", "version": 1}]})
            header = [(b"__value_schema_id", b"\1" + uuid.UUID(made["guid"]).bytes)]
            self.assertEqual(
                offer(c, "orders", [(None, framed(made["id"])), (None, b"\2", header)]).error, 0)
            self.assertIn("left over",
                          offer(c, "orders", [(None, framed(made["id"], b"\2\2"))]).message)
            self.assertIn("orders-value", leat("schema", "list", "--data", server.data).out)
            self.assertNotIn("registry=", Path(server.folder, "ready").read_text())
            server.terminate()
            self.assertIn("orders-value", leat("schema", "list", cwd=server.folder).out)
            # The leat.lua in this directory does not apply to a server that is given with --http.
            elsewhere = leat("schema", "list", "--http", f"127.0.0.1:{free_port()}",
                             cwd=server.folder, code=3)
            self.assertIn("--registry", elsewhere.err)

    def test_a_job_waits_for_new_ids_while_the_registry_is_down(self) -> None:
        def register(subject: str, name: str, **more: str) -> int:
            schema = json.dumps(json.loads(record_schema(name)) | more)
            made = ask(other, "POST", f"/subjects/{subject}/versions", {"schema": schema})
            return int(made["id"])

        other = self.enterContext(Server())
        first = register("free-value", "Free")
        server = OnOther(command="run", settings=settings(f'"http://{other.registry}"'))
        server.args.append(server.file("job.lua", JOB))
        with server, server.connect() as c:
            offer(c, "free", [(None, framed(first))])
            until(server.trace, lambda: c.records("orders", 0))
            self.assertEqual(ask(other, "GET", "/subjects"), ["free-value", "orders-value"])
            second = register("free-value", "Free", doc="changed")
            other.terminate()
            offer(c, "free", [(None, framed(n)) for n in (first, second, 999)])
            until(lambda: f"the job says why it waits: {server.job('copy')}",
                  lambda: "cannot connect to the registry" in json.dumps(server.job("copy")))
            until("the known id goes on", lambda: len(c.records("orders", 0)) == 2)
            self.assertEqual(server.job("copy")["parked"], 0)
            other.start()
            self.assertEqual(server.settled("copy")["parked"], 1)
            self.assertEqual(len(c.records("orders", 0)), 3)

    def test_a_server_on_a_cluster_uses_it(self) -> None:
        with Server() as other:
            ask(other, "POST", "/subjects/t-value/versions", {"schema": record_schema("T")})
            with Server("--kafka", other.address,
                        settings=f'return {{ registry = "http://{other.registry}" }}') as server:
                self.assertIn("t-value", server.get("/v1/schemas").body)


class Contexts(unittest.TestCase):
    def test_ids_and_references_are_those_of_the_context(self) -> None:
        """Id 1 and the subject "pay" exist in two contexts, with the fields in another order."""
        def record(name: str, **fields: str) -> str:
            return json.dumps({"type": "record", "name": name,
                               "fields": [{"name": n, "type": t} for n, t in fields.items()]})

        mock = self.enterContext(MockRegistry())
        whole = {"id": 1, "version": 1, "schema": record("Order", pay="Pay"),
                 "references": [{"name": "Pay", "subject": "pay", "version": 1}]}
        for context, pay in (("", record("Pay", tax="long", net="long")),
                             ("%3A.eu%3A", record("Pay", net="long", tax="long"))):
            mock.answers[f"/subjects/{context}pay/versions/1"] = {"schema": pay}
            mock.answers[f"/subjects/{context}o/versions/latest"] = whole
            mock.answers[f"/subjects/{context}o/versions"] = [1]
        mock.answers["/schemas/ids/1"] = whole
        server = OnOther("-t", "home=1", "-t", "eu=1", settings=settings(f'"{mock.url}"'))
        server.args.append(server.file("job.lua", """job "j" { version = 1 }
            for name, subject in pairs { home = "o", eu = ":.eu:o" } do
              from (name) { schema = subject } :select { id = "1", net = "pay.net" }
                :into(table (name) "id integer primary key, net integer")
            end"""))
        with server, server.connect() as c:
            for topic in ("home", "eu"):
                offer(c, topic, [(None, framed(1, b"\xc8\x01\x26"))])
            server.wait_job("j", lambda j: j["records_in"] == 2)
            nets = server.leat("query", "j", "select home.net as a, eu.net as b from home, eu",
                               "--csv").out
            self.assertEqual(nets, "a,b\n19,100\n")

            mock.answers["/subjects"] = ["home-value", ":.us:home-value", ":.eu:eu-value"]
            for topic, net in (("home", 19), ("eu", 100)):
                shown = server.leat("consume", topic, "--registry", mock.url,
                                    "--where", f"pay.net == {net}").out
                self.assertEqual(json.loads(shown)["pay"]["net"], net)
                self.assertIn(f'"net":{net}', server.get(f"/v1/topics/{topic}/records").body)
            mock.answers["/subjects"] = [":.us:eu-value", ":.eu:eu-value"]
            self.assertIn("several registry contexts",
                          server.leat("consume", "eu", "--registry", mock.url, "--json").err)


class Broker(unittest.TestCase):
    """Each test uses different schema ids, since the server caches the registry's responses."""
    mock: MockRegistry
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.mock = cls.enterClassContext(MockRegistry())
        cls.server = cls.enterClassContext(OnOther(settings=settings(f'"{cls.mock.url}"')))

    def hold(self, path: str, answer: Any) -> threading.Event:
        go = threading.Event()
        self.addCleanup(go.set)
        self.mock.answers[path] = lambda: go.wait(60) and answer
        return go

    def test_a_slow_response_blocks_one_connection_only(self) -> None:
        go = self.hold("/schemas/ids/1/versions", IN_ORDERS)
        with self.server.connect() as waiting, self.server.connect() as other:
            first = send(waiting, "orders", [(None, framed(1))])
            second = send(waiting, "orders", [(b"k", None)])
            until("the registry is asked", lambda: "/schemas/ids/1/versions" in self.mock.asked)
            self.assertEqual(offer(other, "free", [(None, b"raw")]).error, 0)
            go.set()
            a, b = verdict(waiting, first), verdict(waiting, second)
            self.assertEqual((a.error, b.error, b.offset), (0, 0, a.offset + 1))

    def test_only_a_registry_that_says_so_makes_an_id_unknown(self) -> None:
        with self.server.connect() as c:
            for n, answer in enumerate(((401, {}), (403, {"error_code": 40301, "message": "no"}),
                                        (500, b""), (404, b"<html>"), (200, b"<html>"),
                                        (200, {"some": "object"})), 10):
                self.mock.answers[f"/schemas/ids/{n}/versions"] = answer
                self.assertEqual(offer(c, "orders", [(None, framed(n))]).error,
                                 NOT_ENOUGH_REPLICAS, answer)
            self.assertEqual(offer(c, "orders", [(None, framed(20))]).error, INVALID_RECORD)
            self.assertEqual(self.mock.asked.count("/schemas/ids/20/versions"), 2)

    def test_a_client_retries_until_the_registry_is_back(self) -> None:
        answers = [(503, b"")]
        self.mock.answers["/schemas/ids/30/versions"] = (
            lambda: answers.pop() if answers else IN_ORDERS)
        errors: list[Any] = []
        producer = confluent_kafka.Producer({"bootstrap.servers": self.server.address,
                                             "enable.idempotence": True})
        producer.produce("orders", framed(30), on_delivery=lambda error, _: errors.append(error))
        producer.flush(60)
        self.assertEqual((errors, answers), ([None], []))

    def test_a_second_batch_does_not_overtake_a_deferred_one(self) -> None:
        self.mock.answers["/schemas/ids/40/versions"] = (503, b"")
        with self.server.connect() as c:
            errors = [offer(c, "orders", [record], producer_id=77, epoch=0, sequence=n).error
                      for n, record in enumerate(((None, framed(40)), (b"k", None)))]
        self.assertEqual(errors, [NOT_ENOUGH_REPLICAS, OUT_OF_ORDER])

    def test_a_batch_waits_for_a_bounded_time(self) -> None:
        self.hold("/schemas/ids/50/versions", IN_ORDERS)
        with self.server.connect() as c:
            self.assertEqual(offer(c, "orders", [(None, framed(50))]).error, NOT_ENOUGH_REPLICAS)


class Client(unittest.TestCase):
    def test_tls_and_a_password(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        make_certificates(folder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "broker.pem", folder / "broker.key", KEY_PASSWORD)
        login = "Basic " + base64.b64encode(f"ada:{PASSWORD}".encode()).decode()
        mock = self.enterContext(MockRegistry(tls, login))
        mock.answers.update({"/subjects": [], "/schemas/ids/1/versions": IN_ORDERS})
        (folder / "right").write_text(PASSWORD + "\n")
        (folder / "wrong").write_text(PASSWORD + "x\n")
        right = 'ca = "ca.pem", user = "ada", password_file = "right"'
        for members, code, said in (
                ('ca = "other.pem"', 3, "certificate"), ('ca = "ca.pem"', 3, "requires a user"),
                (right.replace("right", "wrong"), 3, "rejected the user"),
                ('user = "ada"', 2, "both a user and a password file"), (right, 0, "")):
            (folder / "leat.lua").write_text(settings(f'{{ url = "{mock.url}", {members} }}'))
            done = leat("schema", "list", "--settings", folder / "leat.lua", code=code)
            self.assertIn(said, done.err)
            self.assertNotIn(PASSWORD, str(done))
        with OnOther(str(folder / "leat.lua")) as server, server.connect() as c:
            self.assertEqual(offer(c, "orders", [(None, framed(1))]).error, 0)
            leat("schema", "list", "--data", server.data)
            self.assertNotIn(PASSWORD, server.trace() + Path(server.data, "admin.json").read_text())

    def test_responses_that_are_rejected(self) -> None:
        with MockRegistry() as mock:
            for answer, said in (((302, b""), f"{mock.url}/elsewhere"),
                                 ((200, b" " * (11 << 20)), "larger than 10 MiB"),
                                 ((200, b"<html>"), "is that the URL of a schema registry?")):
                mock.answers["/subjects"] = answer
                self.assertIn(said, listed(mock.url, 3).err)
            self.assertNotIn("/elsewhere", mock.asked)

    def test_loopback_uses_no_proxy(self) -> None:
        with MockRegistry() as mock, MockRegistry() as proxy:
            mock.answers["/base/subjects"] = []
            listed(f"{mock.url}/base/", 0,
                   env={"http_proxy": proxy.url, "no_proxy": "", "NO_PROXY": ""})
            self.assertEqual((mock.asked, proxy.asked), (["/base/subjects"], []))

    def test_a_server_shuts_down_while_it_waits_for_a_response(self) -> None:
        go = threading.Event()
        self.addCleanup(go.set)
        with MockRegistry() as mock, OnOther(settings=settings(f'"{mock.url}"')) as server:
            mock.answers["/schemas/ids/1/versions"] = lambda: go.wait(60) and IN_ORDERS
            with server.connect() as gone, server.connect() as waiting:
                for c in (gone, waiting):
                    send(c, "orders", [(None, framed(1))])
                until("the registry is asked", lambda: mock.asked)
                gone.close()
                server.terminate()
                self.assertTrue(waiting.is_closed())

    def test_urls_that_are_refused(self) -> None:
        with MockRegistry() as mock:
            with_password = mock.url.replace("//", "//ada:hunter2@")
            for url in (mock.url.replace("http", "ftp"), mock.url + "?a=b", with_password):
                self.assertNotIn("hunter2", listed(url, 2).err)
            server = OnOther(settings=settings(f'"{with_password}"'))
            self.addCleanup(server.close)
            said = server.refused()
            self.assertIn("must not contain a user or a password", said)
            self.assertNotIn("hunter2", said)
            self.assertIn("apt-get install libcurl4",
                          listed(mock.url, 1, env={"LEAT_LIBCURL": "libnone.so"}).err)
            self.assertEqual(mock.asked, [])

    def test_a_registry_that_never_responds(self) -> None:
        go = threading.Event()
        with MockRegistry() as mock:
            mock.answers["/subjects"] = lambda: go.wait(60) and []
            self.assertIn("did not respond within 10 s", listed(mock.url, 3).err)
            go.set()


if __name__ == "__main__":
    main()
