#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The file of peer secrets: which keys a process accepts, and the manual's rotation under load."""

import hashlib
import json
import signal
import struct
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.security.hardening import HAS_LANDLOCK
from tests.e2e.upgrade.rolling import JOB, KAFKA, TOPICS, Hosting, install, total
from tests.support.cluster import Cluster
from tests.support.failover_cluster import FailoverCluster
from tests.support.numbered_load import Load
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until

A, B, C = "a1" * 32, "b2" * 32, "c3" * 32
PASSPHRASE = "a phrase of more than 32 characters"
HELLO, REQUEST = 1, 3


def key_of(secret):
    return hashlib.sha256(secret.encode()).hexdigest()


def names_of(*secrets):
    return " ".join(key_of(key_of(secret))[:8] for secret in secrets)


def log_of(process):
    return Path(process.trace_path).read_text(errors="replace")


def put_file(process, text):
    """Replaces the process's file by a rename."""
    new = Path(process.folder, "secret.new")
    new.touch(mode=0o600)
    new.write_text(text)
    return str(new.replace(new.with_name("secret")))


def reload(process, text, logged):
    before = len(log_of(process))
    put_file(process, text)
    process.process.send_signal(signal.SIGHUP)
    until(lambda: f"{logged} is logged:\n{process.trace()}",
          lambda: logged in log_of(process)[before:])


class Peer:
    """A connection to a peer port by OpenSSL, which offers a secret as every release does."""

    def __init__(self, process, secret):
        self.client = subprocess.Popen(
            ["openssl", "s_client", "-quiet", "-tls1_3", "-connect", process.peer,
             "-psk_identity", "leat-peer", "-psk", key_of(secret)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0)

    def __enter__(self):
        return self

    def __exit__(self, *failure):
        self.client.kill()
        self.client.__exit__(*failure)

    def is_answered(self, frame):
        try:
            self.client.stdin.write(struct.pack(">I", len(frame)) + frame)
        except BrokenPipeError:
            return False
        return self.client.stdout.read(4096) != b""

    def greets(self):
        return self.is_answered(struct.pack(">B4sHHB", HELLO, b"leat", 1, 1, 1))

    def is_served(self):
        fields = b"\0", b"GET\0", b"/healthz\0", b"", b""
        return self.is_answered(
            bytes([REQUEST]) + b"".join(struct.pack(">I", len(f)) + f for f in fields))


def accepted(process, *secrets):
    def is_accepted(secret):
        with Peer(process, secret) as peer:
            return peer.greets()

    return [secret for secret in secrets if is_accepted(secret)]


class OneProcess(unittest.TestCase):
    def start(self, text, **env):
        kafka = self.enterContext(Server(*TOPICS, settings=KAFKA))
        node = self.enterContext(FailoverCluster(kafka.address, {"j.lua": JOB})).add(env=env)
        node.args += ["--secret", put_file(node, text)]
        return node.start()

    def test_every_line_of_a_list_is_accepted(self):
        node = self.start(f"{A}\r\n\n{B} \nleat-key-sha256:{key_of(PASSPHRASE)}\n")
        self.assertEqual(accepted(node, A, B, C, PASSPHRASE), [A, B, PASSPHRASE])
        self.assertIn(names_of(A, B, PASSPHRASE), log_of(node))
        for secret in A, B, key_of(A), key_of(PASSPHRASE):
            self.assertNotIn(secret, log_of(node))

    @needs_test_build
    def test_control_a_listener_that_tries_one_key_refuses_the_second(self):
        node = self.start(f"{A}\n{B}\n", LEAT_FAIL="peer_accepts_one_secret")
        self.assertEqual(accepted(node, A, B), [A])

    def test_a_file_of_several_lines_is_still_one_secret(self):
        node = self.start(f"{A}\n{B}\n")
        self.assertEqual(accepted(node, f"{A}\n{B}"), [f"{A}\n{B}"])
        comment = "# the secret of the cluster in the second data centre"
        whole = f"{comment}\n{A}"
        reload(node, whole + "\n", names_of(whole))
        self.assertEqual(accepted(node, comment, A, whole, f"{A}\n{B}"), [whole])

    def connections_served_after_a_removal(self, **env):
        node = self.start(f"{A}\n{B}\n", **env)
        with Peer(node, A) as removed, Peer(node, B) as kept:
            self.assertTrue(removed.greets() and kept.greets())
            reload(node, B, f": {names_of(B)}")
            self.assertEqual(accepted(node, A, B), [B])
            return removed.is_served(), kept.is_served()

    def test_a_removed_secret_stops_working_on_open_connections(self):
        self.assertEqual(self.connections_served_after_a_removal(), (False, True))

    @needs_test_build
    def test_control_without_the_check_a_connection_outlives_its_secret(self):
        served = self.connections_served_after_a_removal(LEAT_FAIL="peer_outlives_secret")
        self.assertEqual(served, (True, True))

    def test_an_invalid_file_changes_nothing_and_a_valid_one_needs_no_signal(self):
        node = self.start(A)
        reload(node, "short", "the previous secrets stay in use")
        self.assertEqual(accepted(node, A), [A])
        put_file(node, B)
        until("the file is reloaded", lambda: names_of(B) in log_of(node))
        self.assertEqual(accepted(node, A, B), [B])


@unittest.skipUnless(HAS_LANDLOCK, "the kernel has no Landlock")
class Landlock(unittest.TestCase):
    def test_a_replaced_file_is_reloaded(self):
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "secret")
        path.write_text(A)
        cluster = Cluster("--secret", str(path), settings="return { landlock = true }")
        node = self.enterContext(cluster).nodes[0]
        self.assertTrue(node.get("/status").json["process"]["landlock"])
        path.with_name("new").write_text(B)
        path.with_name("new").replace(path)
        node.process.send_signal(signal.SIGHUP)
        until(node.trace, lambda: names_of(B) in log_of(node))
        self.assertEqual(accepted(node, A, B), [B])


class Command(unittest.TestCase):
    def test_the_steps_keep_the_old_key_until_it_is_pruned(self):
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "secret")

        def step(option):
            return json.loads(leat("nodes", "secret", path, option, "--json").out)["secrets"]

        def refusal(option):
            return " ".join(leat("nodes", "secret", path, option, code=None).err.split())

        self.assertIn("creates one", refusal("--add"))
        path.write_text(PASSPHRASE + "\n")
        path.chmod(0o640)
        self.assertIn("use --add first", refusal("--promote"))
        leat("nodes", "secret", path, "--add", "--prune", code=2)
        old, new = step("--add")
        self.assertEqual([old, new], names_of(PASSPHRASE, path.read_text().split()[1]).split())
        self.assertEqual(step("--promote"), [new, old])
        self.assertEqual(step("--prune"), [new])
        self.assertEqual(names_of(path.read_text().strip()), new)
        self.assertEqual(path.stat().st_mode & 0o777, 0o640)
        for _ in range(7):
            step("--add")
        self.assertIn("limit", refusal("--add"))

    def test_a_byte_order_mark_and_crlf_do_not_change_a_secret(self):
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "secret")
        binary = b"\xef\xbb\xbf\xff\r\n" * 8 + b"."
        for text, names in ((f"\ufeff{A}\r\n{B} \r\n".encode(), names_of(A, B)),
                            (f"\ufeff{PASSPHRASE}\r\nb\r\n".encode(), names_of(PASSPHRASE + "\nb")),
                            (binary, key_of(hashlib.sha256(binary).hexdigest())[:8])):
            path.write_bytes(text)
            listed = json.loads(leat("nodes", "secret", path, "--add", "--json").out)["secrets"]
            self.assertEqual(listed[:-1], names.split())


class Loaded(Hosting):
    def begin(self, create, text, programs=()):
        create({"j.lua": JOB})
        for process in self.processes:
            process.args += ["--secret", put_file(process, text)]
        for process, program in zip(self.processes, programs, strict=False):
            install(process, program)
        self.start()
        self.load = Load(self.broker(), self.brokers)
        self.addCleanup(self.load.done.set)
        self.load.start()
        self.continues()

    def continues(self):
        """Waits until every process shows new records, for which all but one must ask a peer."""
        self.load.wait_for_more()
        wanted = self.load.acknowledged
        self.until("the job continues", lambda: all(total(p) >= wanted for p in self.processes))

    def finish(self):
        self.load.done.set()
        self.load.join()
        self.until("nothing is lost or repeated",
                   lambda: all(total(p) == self.load.acknowledged for p in self.processes))


class Rotation(Loaded):
    def rotate(self, create):
        self.begin(create, PASSPHRASE)
        master = Path(self.processes[0].file("master", PASSPHRASE))
        for step in "--add", "--promote", "--prune":
            names = json.loads(leat("nodes", "secret", master, step, "--json").out)["secrets"]
            for process in self.processes:
                reload(process, master.read_text(), ": " + " ".join(names))
                self.continues()
        new = master.read_text().strip()
        self.finish()
        for process in self.processes:
            self.assertNotIn("the TLS handshake failed", log_of(process))
            self.assertEqual(accepted(process, PASSPHRASE, new), [new])
            until("a refusal is logged", lambda p=process: "TLS handshake failed" in log_of(p))

    def test_in_a_cluster(self):
        self.rotate(self.create_cluster)
        self.group.settle()

    def test_with_replicate(self):
        self.rotate(self.create_replicas)


if __name__ == "__main__":
    main()
