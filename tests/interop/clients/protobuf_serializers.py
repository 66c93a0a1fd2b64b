# SPDX-License-Identifier: Apache-2.0
"""The Protobuf part of schema_registry_serializers.py: serializers, a job, produce and consume.

protoc turns the samples into bytes and every result back into text, so the comparison shares no
code with leat. A driver supports these steps; BYTES is 0x and a serialized message in hexadecimal.

    load_messages FILE                        a FileDescriptorSet
    send_message TOPIC WAY MESSAGE BYTES      sends it with the registry's serializer
    read_messages TOPIC MESSAGE COUNT         BYTES..., read with the registry's deserializer
"""
import re
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from tests.interop.clients.client_driver_control import Driver
from tests.support.server import Server, until

PROTO = Path(__file__).resolve().parent / "proto"
WAYS = ["register", "latest", "header"]
LOWEST = r"""a_double: -1.7976931348623157e308 a_float: 1.17549435e-38
    an_int64: -9223372036854775808 a_sint32: -2147483648 a_sint64: -9223372036854775808
    an_sfixed32: -2147483648 an_sfixed64: -9223372036854775808 level: HIGH maybe: 0"""
HIGHEST = r"""a_double: 0.1 a_float: 0.1 an_int64: 9223372036854775807 a_uint32: 4294967295
    a_uint64: 18446744073709551615 a_sint32: 2147483647 a_sint64: 9223372036854775807
    a_fixed32: 4294967295 a_fixed64: 18446744073709551615 an_sfixed32: 2147483647
    an_sfixed64: 9223372036854775807 a_bool: true a_string: "Ørsted \"\n" some_bytes: "\377\000a"
    level: LOW maybe: -1"""
KNOWN = r"""at { seconds: 1767225600 nanos: 123456789 } took { seconds: -5 nanos: -1 }
    a_double { value: 2.5 } a_float { value: 0.1 } an_int64 { value: -9007199254740993 }
    a_uint64 { value: 18446744073709551615 } an_int32 { value: -7 } a_uint32 { value: 7 }
    a_bool { value: true } a_string { value: "x" } some_bytes { value: "\376" }
    a_struct { fields { key: "none" value { null_value: NULL_VALUE } }
               fields { key: "list" value { list_value { values { number_value: 1 } } } } }
    a_value { string_value: "tea" }
    a_list { values { bool_value: false } values { struct_value {} } }
    any { type_url: "type.example/plant.Other" value: "\010\001" }
    mask { paths: "a_b" paths: "c.d" }
    nothing {}"""
ZEROS = """at {} took {} a_double {} a_float {} an_int64 {} a_uint64 {} an_int32 {} a_uint32 {}
    a_bool {} a_string {} some_bytes {} a_struct {} a_value { null_value: NULL_VALUE } a_list {}
    any {} mask {}"""
# Samples in the text format, without the field `n`. The messages cover all kinds of indexes.
SAMPLES = {
    "plant.Scalars": ["", LOWEST, HIGHEST, "a_double: nan a_float: -inf level: 77", "a_double: -0"],
    "plant.WellKnown": ["", KNOWN, ZEROS, "at { seconds: -62135596800 } took { nanos: 1000 }"],
    "plant.Reading": [
        "", "channel: 0", 'sensor: ""', "part { parts { parts { n: 3 } } parts {} }",
        f"""samples: [0, -1, 9223372036854775807] tags: ["", "b"] by_name {{ key: "" value: 0 }}
        by_name {{ key: "t" value: 21.5 }} by_number {{ key: -4 value {{ name: "north" }} }}
        by_number {{ key: 0 value {{}} }} by_flag {{ key: true value: HIGH }}
        scalars {{ {LOWEST} }} scalars {{ {HIGHEST} }} known {{ {KNOWN} }}"""],
    "plant.Reading.Part": ["", 'site { name: "north" opened { seconds: -1 nanos: 1 } }'],
}


@dataclass(frozen=True)
class Cell:
    writer: str
    way: str

    @property
    def topic(self) -> str:
        return f"{self.writer}_{self.way}".replace("-", "_")

    def topics(self) -> dict[str, str]:
        """Returns the message of each of its topics."""
        return {f"{self.topic}_{name.rsplit('.', 1)[1]}": name for name in SAMPLES}


def protoc(option: str, data: bytes = b"", *more: str) -> bytes:
    return subprocess.run(["protoc", f"-I{PROTO}", option, *more, "plant/reading.proto"],
                          input=data, stdout=subprocess.PIPE, check=True).stdout


@cache
def encoded(message: str, n: int) -> list[bytes]:
    return [protoc(f"--encode={message}", f"n: {n} {text}".encode()) for text in SAMPLES[message]]


@cache
def as_text(message: str, data: bytes) -> str:
    return re.sub(r"\s+", " ", protoc(f"--decode={message}", data).decode())


def load(server: Server, drivers: dict[str, Driver]) -> None:
    path = Path(server.folder, "messages.pb")
    protoc(f"--descriptor_set_out={path}", b"", "--include_imports")
    for driver in drivers.values():
        driver("load_messages", path)


def expect_read(drivers: dict[str, Driver], topic: str, message: str, n: int) -> None:
    wanted = [as_text(message, data) for data in encoded(message, n)]
    for name, driver in drivers.items():
        records = driver("read_messages", topic, message, len(wanted))
        found = [as_text(message, bytes.fromhex(record[2:])) for record in records]
        assert found == wanted, f"{name} reads from {topic}:\n{found}\ninstead of\n{wanted}"


def write(server: Server, drivers: dict[str, Driver], cell: Cell) -> None:
    """Sends the samples. The latest version is one that the same client has registered."""
    for topic, message in cell.topics().items():
        with server.connect() as kafka:
            kafka.create_topics({topic: 1, f"{topic}.set": 1, f"{topic}.lua": 1, f"{topic}.cli": 1})
        for i, data in enumerate(encoded(message, 0)):
            # With the latest version, the Python serializer finds only top-level messages.
            registers = i == 0 or (cell.writer == "protobuf-python" and message.count(".") > 1)
            way = "register" if cell.way == "latest" and registers else cell.way
            drivers[cell.writer]("send_message", topic, way, message, f"0x{data.hex()}")
        expect_read(drivers, topic, message, 0)


def copy_as_json(server: Server, drivers: dict[str, Driver], cell: Cell) -> None:
    """Checks that `leat produce` turns the output of `leat consume` into the same messages."""
    registry = ("--registry", f"http://{server.registry}")
    for topic, message in cell.topics().items():
        shown = server.leat("consume", topic, *registry).out
        server.leat("produce", f"{topic}.cli", *registry, "--schema", f"{topic}-value",
                    "--message", message, stdin=shown)
        expect_read(drivers, f"{topic}.cli", message, 0)


def start_job(server: Server, cells: list[Cell]) -> None:
    """Changes one field with an expression and in Lua, so that leat encodes each record again."""
    topics = {topic: message for cell in cells for topic, message in cell.topics().items()}
    lines = [f'''do
      local function options() return {{ schema = "{topic}-value", message = "{message}" }} end
      local all = from "{topic}" (options())
      all:set {{ n = "n + 1" }} :to("{topic}.set", options())
      all:map(function(r) return with(r, {{ n = r.n + 1 }}) end):to("{topic}.lua", options())
    end''' for topic, message in topics.items()]
    server.terminate()
    server.args.append(server.file("proto.lua", "\n".join(['job "proto"', *lines])))
    server.start()
    until(lambda: f"the job has read all records:\n{server.trace()}",
          lambda: server.ended() or server.settled("proto"))


def read_job(drivers: dict[str, Driver], cell: Cell) -> None:
    for topic, message in cell.topics().items():
        for output in ("set", "lua"):
            expect_read(drivers, f"{topic}.{output}", message, 1)
