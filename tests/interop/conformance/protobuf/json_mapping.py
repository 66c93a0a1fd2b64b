#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Google's parser reads the bodies of `:http` in Protobuf's JSON mapping as the messages sent.

Needs protoc and Google's Python library.
"""
import random
import sys
import unittest
from pathlib import Path

import generator
from differential_test import compile_all
from google.protobuf import json_format, message_factory

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))

from tests.support.raw_kafka import batch
from tests.support.runner import size
from tests.support.server import Server, main
from tests.support.webhook_receiver import Receiver

SCHEMAS, MESSAGES = size(6, 40), 20
STREAM = """from "NAME" { proto = "NAME.proto", message = "M0" }
  :http("web", { path = "/NAME/", proto = "NAME.proto", message = "M0", format = "json" })
"""


class JsonMapping(unittest.TestCase):
    def test_generated_messages(self):
        schemas = [generator.schema(random.Random(i), f"generated{i}") for i in range(SCHEMAS)]
        pool = compile_all(schemas)
        web = self.enterContext(Receiver())
        server = Server(settings="return { sinks = { web = { http = '%s' } } }" % web.url)
        server.file("shared.proto", generator.FILES["shared.proto"])
        server.args.append(server.file("j.lua", 'job "j" { edition = 4 }\n' + "".join(
            STREAM.replace("NAME", s.package) for s in schemas)))
        for s in schemas:
            server.file(f"{s.package}.proto", s.text(False))
            server.args += ["--topic", f"{s.package}=1"]
        connection = self.enterContext(self.enterContext(server).connect())
        for s in schemas:
            kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(f"{s.package}.M0"))
            payloads = []
            for _ in range(MESSAGES):
                generator.fill(s.rng, message := kind())
                payloads.append(message.SerializeToString())
            payloads.append(payloads[0] + payloads[1])
            connection.produce(s.package, 0, batch([(b"k", p) for p in payloads]))
            for payload, r in zip(payloads, web.wait(len(payloads), f"/{s.package}/"), strict=True):
                parsed = json_format.Parse(r.body, kind(), descriptor_pool=pool)
                got, sent = (json_format.MessageToDict(m, descriptor_pool=pool)
                             for m in (parsed, kind.FromString(payload)))
                self.assertEqual(got, sent, r.body)


if __name__ == "__main__":
    main()
