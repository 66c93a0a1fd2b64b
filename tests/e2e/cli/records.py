#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Records in and out by hand: produce, consume, topics."""
import json
import os
import pty
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import ServerTest, binary, main


class Records(ServerTest):
    def setUp(self):
        self.topic = self.id().rsplit(".", 1)[1]
        self.server.leat("topics", "create", self.topic)

    def send(self, text, *args, code=0):
        return self.server.leat("produce", self.topic, *args, stdin=text, code=code)

    def read(self, *args):
        return self.server.leat("consume", self.topic, *args).out

    def values(self, *args):
        return [json.loads(line) for line in self.read(*args).splitlines()]

    def keys(self):
        return [json.loads(line)["key"] for line in self.read("--json").splitlines()]

    def refused(self, message, name, text, *args):
        """Nothing of the file is sent."""
        path = self.server.file(name, text)
        r = self.server.leat("produce", self.topic, path, *args, code=1)
        self.assertEqual(r.err, f"leat produce: {path}:{message}; nothing was sent\n")
        self.assertEqual(self.read(), "")


class Produce(Records):
    def test_ndjson_from_stdin_with_key_and_added_field(self):
        r = self.send('{"a":"x","n":1}\n\n{"a":"y"}\n', "--key", "a", "--set", "s=up", "--set",
                      "k=2")
        self.assertRegex(r.out, rf"^2 records to {self.topic} in .* at {self.topic}:0@1\n$")
        self.assertEqual(self.values(), [{"a": "x", "n": 1, "s": "up", "k": 2},
                                         {"a": "y", "s": "up", "k": 2}])
        self.assertEqual(self.keys(), ["x", "y"])

    def test_csv_cells_become_numbers_text_and_absent(self):
        path = self.server.file("cells.csv", 'id,n,zip,note\r\n1,2.50,00501,"a ""b"", c"\r\n'
                                             '2,,10115,\r\n')
        self.server.leat("produce", self.topic, path, "--text", "id")
        self.assertEqual(self.read().splitlines(),
                         ['{"id":"1","n":2.50,"zip":"00501","note":"a \\"b\\", c"}',
                          '{"id":"2","zip":"10115"}'])

    def test_csv_from_stdin(self):
        self.send("a,b\n1,x\n", "--csv")
        self.assertEqual(self.values(), [{"a": 1, "b": "x"}])

    def test_plain_lines(self):
        self.send("one\ntwo\n", "--lines")
        self.assertEqual(self.read(), "one\ntwo\n")

    def test_json_report_names_the_position(self):
        r = json.loads(self.send('{"a":1}\n{"a":2}\n', "--json").out)
        self.assertEqual((r["topic"], r["records"], r["position"]),
                         (self.topic, 2, f"{self.topic}:0@1"))

    def test_creates_the_topic_when_asked(self):
        self.server.leat("produce", "made", "--create", "3", stdin='{"a":1}\n')
        self.assertEqual(len(json.loads(self.server.leat("topics", "made", "--json").out)[0]
                             ["partitions"]), 3)

    def test_partition_that_is_chosen(self):
        self.server.leat("topics", "create", "chosen", "--partitions", "3")
        r = self.server.leat("produce", "chosen", "--partition", "2", "--json", stdin='{"a":1}\n')
        self.assertEqual(json.loads(r.out)["position"], "chosen:2@0")

    def test_broken_csv_line(self):
        self.refused("3: 1 cell where the header has 2 columns", "broken.csv",
                     "a,b\n1,2\n3\n4,5\n")

    def test_broken_csv_quote(self):
        self.refused("3: a quote is not closed", "quote.csv", 'a,b\n1,2\n"3,4\n')

    def test_broken_json_line(self):
        path = self.server.file("broken.ndjson", '{"a":1}\n{"a":\n')
        r = self.server.leat("produce", self.topic, path, code=1)
        self.assertIn(f"leat produce: {path}:2: ", r.err)
        self.assertIn("nothing was sent", r.err)
        self.assertEqual(self.read(), "")

    def test_files_as_programs_write_them(self):
        """What each marks itself is read; the rest is asked for, and then read."""
        want = {"navn": "Bjørn", "pris": 3.5}
        text = "navn;pris\r\nBjørn;3,5\r\n"
        for i, (data, *args) in enumerate((
                ("navn,pris\nBjørn,3.5\n".encode(),),
                ('"navn"\t"pris"\r\n"Bjørn"\t"3.5"\r\n'.encode("utf-8-sig"),),
                ("sep=|\nnavn|pris\nBjørn|3.5\n".encode("utf-16"),),
                ("navn, pris\rBjørn, 3.5\r".encode("utf-16-le"),),
                (text.encode("cp1252"), "--encoding", "windows-1252"))):
            path = Path(self.server.file(f"{self.topic}{i}.CSV", ""))
            path.write_bytes(data)
            self.server.leat("produce", self.topic, path, *args)
            self.assertEqual(self.values()[i:], [want], data)
        said = self.server.leat("produce", self.topic, path, code=1).err
        self.assertIn(r'"Bj\xf8rn" is not UTF-8: --encoding windows-1252', said)

    def test_options_that_fit_nothing(self):
        path = self.server.file("names.csv", "id,zip\n1,5003\n")
        for args, code, message in (
                (("--text", "Zip"), 2, "there is no column Zip (did you mean 'zip'?)"),
                (("--type", "Zip=text"), 2, "there is no column Zip"),
                (("--key", "Zip"), 1, "there is no column Zip to take the key from"),
                (("--skip", "2"), 2, "--skip 2: there is only 1 record"),
                (("--partition", "9"), 1,
                 "has 1 partition, numbered from 0; there is no partition 9")):
            said = self.server.leat("produce", self.topic, path, *args, code=code).err
            self.assertIn(message, said)
        self.assertIn("--text is for CSV", self.send('{"a":1}\n', "--text", "a", code=2).err)
        self.assertEqual(self.read(), "")

    def test_record_without_its_key(self):
        self.refused("2: there is no field id to take the key from", "keyless.ndjson",
                     '{"id":1}\n{"name":1}\n', "--key", "id")

    def test_broken_stdin_says_what_was_sent(self):
        r = self.send('{"a":1}\n{"a":2}\nnope\n', code=1)
        self.assertIn("leat produce: stdin:3: ", r.err)
        self.assertIn("2 records of this run are in the topic", r.err)
        self.assertEqual(len(self.values()), 2)

    def test_file_that_is_not_there(self):
        r = self.server.leat("produce", self.topic, "/nowhere.csv", code=1)
        self.assertIn("/nowhere.csv: No such file or directory", r.err)


class Notes(Records):
    """What may not be meant is said, once, whether it comes from a file or through a pipe."""

    SUM = 'f:{} begins with "{}" and may be a total of other rows, but is sent as a record'

    def expect(self, text: str, records: int, notes: list[str], *args: str) -> None:
        path = self.server.file("notes", text)
        for name, r in ((str(path), self.server.leat("produce", self.topic, path, "--json", *args)),
                        ("stdin", self.send(text, "--json", *args))):
            said = json.loads(r.out)
            self.assertEqual([note.replace(name, "f") for note in said.get("notes", [])], notes)
            self.assertEqual(said["records"], records)

    def test_sums(self) -> None:
        self.expect("a,n\nSummer,1\nSubtotal,1\nNorth total,1\nTotal sales,2\nSum: all,2\n", 5,
                    [self.SUM.format(3, "Subtotal"), self.SUM.format(4, "North total"),
                     self.SUM.format(5, "Total sales") + "; further such rows are not listed"],
                    "--csv")
        self.expect("a,n\nx,1\nTotal,1\n", 2, [], "--csv", "--last", "3")

    def test_a_sum_far_down_a_pipe(self) -> None:
        self.expect("a,n\n" + ("x" * 10000 + ",1\n") * 300 + "Total sales,300\n", 301,
                    [self.SUM.format(302, "Total sales")], "--csv")

    def test_an_empty_string_that_the_file_tells_from_null(self) -> None:
        note = 'f:2 has "", which is read as a missing value; to keep empty strings, send JSON'
        self.expect('a,b\n1,""\n2,\n3,""\n', 3, [note], "--csv")
        self.assertEqual(self.values(), [{"a": 1}, {"a": 2}, {"a": 3}] * 2)
        self.expect('a,b\n1,""\n2,x\n', 2, [note], "--csv")
        self.expect('a\n""\n\nx\n', 1, [note], "--csv")
        for text in '"a","b"\n"1",""\n\n', '"a","b"\n1,""\n', 'a,b\n"x",\n', 'a\n""\nx\n':
            self.expect(text, 1, [], "--csv")

    def test_drawn_lines(self) -> None:
        self.expect("id;sum\n--;---\n1;2,50\n==;==\n", 1,
                    ["f:2 is only a separator line, and is skipped",
                     "f:4 is only a separator line, and is skipped",
                     "f: numbers are read with a decimal comma: 2,50 in line 3"], "--csv")
        self.assertEqual(self.values(), [{"id": 1, "sum": 2.5}] * 2)
        self.expect('a,b\n-,-\n--,x\n"--","--"\n', 3, [], "--csv")

    def test_an_object_that_wraps_the_records(self) -> None:
        note = ("f is one object and is sent as one record; if its array of {} holds the records, "
                "jq -c '.\"{}\"[]' extracts them")
        self.expect('{"page":1,"data":[{"a":1},\n{"a":2}]}', 1, [note.format(2, "data")])
        self.expect('{"ships":[{"a":1}]}\n', 1, [note.format(1, "ships")])
        self.expect(json.dumps({"page": 1, "items": [{}] * 10}), 1, [note.format(10, "items")])
        self.expect('{"id":1,"items":[{"a":1}],"data":[1]}\n', 1, [])
        self.expect('{"data":[{"a":1}]}\n' * 2, 2, [])

    def test_a_set_value_that_looks_like_a_code(self) -> None:
        self.expect("{}", 1, ['--set c=12E4 is sent as a number; if it is a code, --text "c" '
                              "sends it as text"], "-s", "c=12E4", "-s", "n=1.5", "-s", "z=007")
        self.expect("{}", 1, [], "--set", "c=12E4", "--text", "c")
        self.expect("a,c\n1,2\n", 1, [], "--csv", "--set", "c=12E4", "--text", "c")
        self.assertEqual(self.values()[::2], [{"c": 120000, "n": 1.5, "z": "007"}, {"c": "12E4"},
                                              {"a": 1, "c": "12E4"}])

    def test_true_and_false_are_text_unless_asked_for(self) -> None:
        text = "id,paid\n1,true\n2,FALSE\n"
        self.expect(text, 2, ['f: paid is sent as text: "true" in line 2; --type "paid=bool" sends '
                              "booleans, which a bool column or field of a job needs"], "--csv")
        self.expect(text, 2, [], "--csv", "--type", "paid=bool")
        self.assertEqual([v["paid"] for v in self.values()],
                         ["true", "FALSE"] * 2 + [True, False] * 2)


class Consume(Records):
    def setUp(self):
        super().setUp()
        self.send("".join(json.dumps({"id": f"r{i}", "n": i, "o": {"x": i}}) + "\n"
                          for i in range(20)), "--key", "id")

    def test_where(self):
        self.assertEqual([v["n"] for v in self.values("--where", "n >= 5 and o.x < 8")], [5, 6, 7])

    def test_select(self):
        self.assertEqual(self.values("--select", "id", "--select", "n * 2", "-n", "2"),
                         [{"id": "r0", "n * 2": 0}, {"id": "r1", "n * 2": 2}])

    def test_json_shows_where_a_record_stands(self):
        r = json.loads(self.read("--json", "-n", "1"))
        self.assertEqual((r["topic"], r["partition"], r["offset"], r["key"], r["headers"]),
                         (self.topic, 0, 0, "r0", {}))
        self.assertEqual(r["value"]["n"], 0)

    def test_from(self):
        for where, first in (("earliest", 0), ("15", 15), ("-3", 17)):
            self.assertEqual(self.values("--from", where)[0]["n"], first)
        self.assertEqual(self.values("--from", "latest"), [])

    def test_plot(self):
        out = self.read("--plot", "n")
        self.assertIn("19.00 ┤", out)
        self.assertIn("0.00 ┤", out)

    def test_metadata_in_expressions(self):
        self.assertEqual([v["n"] for v in self.values("--where", "$offset == 3 or $key == 'r4'")],
                         [3, 4])

    def test_expression_that_fails_names_the_record(self):
        r = self.server.leat("consume", self.topic, "--where", "id > 5", code=1)
        self.assertIn(f"leat consume: {self.topic}/0@0: id > 5: cannot compare text with number",
                      r.err)
        self.assertIn("; 20 records were skipped", r.err)

    def test_record_that_cannot_be_read_is_left_out(self):
        self.send("nope\n{\"n\":99}\n", "--lines")
        r = self.server.leat("consume", self.topic, "--where", "n > 18", code=1)
        self.assertEqual([json.loads(line)["n"] for line in r.out.splitlines()], [19, 99])
        self.assertIn(f"{self.topic}/0@20: ", r.err)
        self.assertIn("; 1 record was skipped", r.err)

    def test_select_takes_a_list(self):
        self.assertEqual(self.values("--select", "id, greatest(n, 5), o.x", "-n", "1"),
                         [{"id": "r0", "greatest(n, 5)": 5, "x": 0}])

    def test_field_that_no_record_has(self):
        r = self.server.leat("consume", self.topic, "--where", "idd == 'r1'")
        self.assertEqual((r.out, r.err),
                         ("", "warning: no record has a field 'idd' (did you mean 'id'?)"
                              " [field-never-seen]\n"))

    def test_what_is_not_there_is_said(self):
        def said(*args, code=0):
            return self.server.leat("consume", self.topic, *args, code=code).err
        self.assertIn("has 1 partition, numbered from 0; there is no partition 7",
                      said("--partition", "7", code=1))
        self.assertIn("--from 99 is past the end, which is 20", said("--from", "99"))
        self.assertIn("none of 20 records has a number there", said("--plot", "id"))

    def test_json_shows_values_as_they_are(self):
        values = ['{"a":1}', "[1,2]", "12", "true", '"text"', "no JSON"]
        self.server.leat("topics", "create", "values")
        self.server.leat("produce", "values", "--lines", stdin="\n".join(values))
        shown = [json.loads(line)["value"]
                 for line in self.server.leat("consume", "values", "--json").out.splitlines()]
        self.assertEqual(shown, [{"a": 1}, [1, 2], 12, True, "text", "no JSON"])

    def test_json_gives_binary_parts_exactly(self) -> None:
        headers = [(b"a", b"\x80"), (b"text", b"t"), (b"b", b"\x00\xfe")]
        with self.server.connect() as c:
            c.create_topics({"binary": 1})
            c.produce("binary", 0, batch([(b"k\xff", b"\xc3", headers),
                                          ("\ufffd".encode(), None, headers[1:2])]))
        raw, text = map(json.loads, self.server.leat("consume", "binary", "--json").out.split())
        self.assertEqual((raw["key_base64"], raw["headers_base64"], raw["value_base64"]),
                         ("a/8=", {"a": "gA==", "b": "AP4="}, "ww=="))
        self.assertEqual((raw["key"], raw["headers"]["a"], raw["value"]),
                         ("k\ufffd", "\ufffd", "\ufffd"))
        self.assertEqual(list(text),
                         ["topic", "partition", "offset", "timestamp", "key", "headers", "value"])

    def test_a_deletion_is_an_empty_line(self):
        with self.server.connect() as c:
            c.create_topics({"deleted": 1})
            c.produce("deleted", 0, batch([(b"a", b"1"), (b"b", None), (b"c", b"3")]))
        self.assertEqual(self.server.leat("consume", "deleted").out, "1\n\n3\n")
        values = [json.loads(x)["value"] for x in
                  self.server.leat("consume", "deleted", "--json").out.splitlines()]
        self.assertEqual(values, [1, None, 3])

    def test_a_terminal_is_shown_what_it_would_obey(self):
        """To a pipe go the bytes."""
        self.server.leat("topics", "create", "escapes")
        self.server.leat("produce", "escapes", "--lines", stdin="\x1b[2J\x9b2J\n")
        self.assertEqual(self.server.leat("consume", "escapes").out, "\x1b[2J\x9b2J\n")
        ours, theirs = pty.openpty()
        subprocess.run([binary(), "consume", "escapes", "-b", self.server.address], stdout=theirs,
                       timeout=60)
        self.assertEqual(os.read(ours, 100), rb"\u001b[2J\u009b2J" + b"\r\n")
        os.close(ours)
        os.close(theirs)

    def test_topic_that_is_not_there(self):
        r = self.server.leat("consume", "nope", code=1)
        self.assertEqual(r.err, "leat consume: there is no topic nope; `leat topics` lists them\n")


class Topics(ServerTest):
    def test_life_of_a_topic(self):
        leat = self.server.leat
        self.assertEqual(leat("topics", "create", "t", "--partitions", "2", "--config",
                              "retention.ms=60000").out, "created t with 2 partitions\n")
        self.assertIn("the topic t already exists", leat("topics", "create", "t", code=1).err)
        leat("produce", "t", "--partition", "1", stdin='{"a":1}\n')
        self.assertRegex(leat("topics").out, r"(?m)^ t +2 +1$")
        self.assertRegex(leat("topics", "t").out, r"(?m)^ +0 +0 +0\n +1 +0 +1$")
        topic, = json.loads(leat("topics", "t", "--json").out)
        self.assertEqual(topic["partitions"][1], {"partition": 1, "start": 0, "end": 1})
        self.assertEqual(leat("topics", "delete", "t").out, "deleted t\n")
        self.assertIn("there is no topic t;", leat("topics", "t", code=1).err)
        self.assertIn("t", leat("topics", "delete", "t", code=1).err)

    def test_name_that_is_none(self):
        r = self.server.leat("topics", "create", "a b", code=1)
        self.assertIn("a topic name may contain only ASCII letters, digits, '.', '_' and '-'",
                      r.err)

    def test_setting_that_is_none(self):
        r = self.server.leat("topics", "create", "c", "--config", "no.such=1", code=1)
        self.assertIn("no.such", r.err)


if __name__ == "__main__":
    main()
