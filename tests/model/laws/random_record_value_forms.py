# SPDX-License-Identifier: Apache-2.0
"""Values of generated records: their JSON and Lua forms, and a canonical form for comparison.

A field whose name begins with `m` is marked: jobs only pass it through, so it must come out with
the same digits, and null must stay distinct from absent. A name that begins with `p` holds a marked
value that an operator has picked (`:lag`, `first`); there null and absent are the same.
"""

import json
import struct


class Digits(str):
    """A JSON number as it was written."""


class Encoded(str):
    """The binary encoding of a pass-through field's value, in hexadecimal."""


_DECODER = json.JSONDecoder(parse_float=Digits, parse_int=Digits)


def parse_json(text):
    return _DECODER.decode(text)


def to_json(v):
    if isinstance(v, Digits):
        return v
    if isinstance(v, dict):
        return "{" + ",".join(f'"{k}":{to_json(x)}' for k, x in v.items()) + "}"
    if isinstance(v, list):
        return "[" + ",".join(map(to_json, v)) + "]"
    return json.dumps(v, ensure_ascii=False)


class Lua(str):
    """Lua code, as opposed to a string."""


def lua_string(data):
    plain = (chr(c) if 32 <= c < 127 and c not in b"'\\" else f"\\x{c:02x}" for c in data)
    return Lua("'" + "".join(plain) + "'")


def to_lua(v):
    if isinstance(v, (Lua, Digits)):
        return v
    if v is None:
        return "null"
    if isinstance(v, dict):
        names = (k if k.isidentifier() else f'["{k}"]' for k in v)
        return "{ " + ", ".join(f"{k} = {to_lua(x)}" for k, x in zip(names, v.values())) + " }"
    if isinstance(v, list):
        return "{ " + ", ".join(map(to_lua, v)) + " }" if v else "array {}"
    return json.dumps(v, ensure_ascii=False)


def _exact(v):
    if isinstance(v, dict):
        return "{" + ",".join(f'"{k}":{_exact(v[k])}' for k in sorted(v)) + "}"
    if isinstance(v, list):
        return "[" + ",".join(map(_exact, v)) + "]"
    return to_json(v)


def _number(v):
    if isinstance(v, int) or isinstance(v, Digits) and v.lstrip("-").isdigit():
        return str(v)
    return f"{float(v) + 0.0:.9g}"


def canonical(v, marks=True):
    """Returns a canonical string for comparison. Computed floats are rounded to nine digits."""
    if isinstance(v, dict):
        parts = []
        for name in sorted(v):
            x = v[name]
            if name[0] in "mp":
                if marks and (x is not None or name[0] == "m"):
                    parts.append(f'"{name}":{_exact(x)}')
            elif x is not None:
                parts.append(f'"{name}":{canonical(x, marks)}')
        return "{" + ",".join(parts) + "}"
    if isinstance(v, list):
        return "[" + ",".join(canonical(x, marks) for x in v) + "]"
    if isinstance(v, (Digits, int, float)) and not isinstance(v, bool):
        return _number(v)
    return f'"{v}"' if isinstance(v, str) else json.dumps(v)


def unmarked(v):
    """Returns a value without its pass-through fields."""
    if isinstance(v, dict):
        return {name: unmarked(x) for name, x in v.items() if name[0] not in "mp"}
    return [unmarked(x) for x in v] if isinstance(v, list) else v


def marked(v):
    """Yields the exact text of each pass-through field's value inside a result."""
    if isinstance(v, list):
        for x in v:
            yield from marked(x)
    elif isinstance(v, dict):
        for name, x in v.items():
            if name[0] not in "mp":
                yield from marked(x)
            elif x is not None:
                yield _exact(x)


_FIXED = {0xCA: ">f", 0xCB: ">d", 0xCC: ">B", 0xCD: ">H", 0xCE: ">I", 0xCF: ">Q"}
_FIXED |= {0xD0: ">b", 0xD1: ">h", 0xD2: ">i", 0xD3: ">q"}
_SIZED = {0xD9: (1, 0xA0), 0xDA: (2, 0xA0), 0xDC: (2, 0x90), 0xDE: (2, 0x80)}


def parse_msgpack(read):
    """Decodes one MessagePack value from `read(n)`."""
    tag = read(1)[0]
    if tag < 0x80 or tag >= 0xE0:
        return tag if tag < 0x80 else tag - 256
    if tag in _FIXED:
        return struct.unpack(_FIXED[tag], read(struct.calcsize(_FIXED[tag])))[0]
    if tag in _SIZED:
        size, kind = int.from_bytes(read(_SIZED[tag][0]), "big"), _SIZED[tag][1]
    elif tag < 0xC0:
        kind = 0xA0 if tag >= 0xA0 else tag & 0xF0
        size = tag - kind
    else:
        return {0xC0: None, 0xC2: False, 0xC3: True}[tag]
    if kind == 0xA0:
        return read(size).decode()
    if kind == 0x90:
        return [parse_msgpack(read) for _ in range(size)]
    return {parse_msgpack(read): parse_msgpack(read) for _ in range(size)}
