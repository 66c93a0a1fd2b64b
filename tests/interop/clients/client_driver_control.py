# SPDX-License-Identifier: Apache-2.0
"""Controls drivers: small programs that execute commands with one Kafka client library.

A driver takes the broker's address as its argument, and has one producer, one consumer and one
admin client. It reads one step per line and responds with `ok WORD...` or `error TEXT`. It makes no
assertions: those are in the scenarios, which are the same for all clients.

    step                                           answer
    version                                        the library's version
    producer CODEC plain|idempotent|transactional  (the transactional id is "writer")
    send TOPIC PARTITION KEY:VALUE...              the offset of the last; each has a header h=v
    begin, commit, abort
    send_offset TOPIC OFFSET                       (of partition 0, for the consumer's group)
    subscribe TOPIC GROUP classic|consumer read_committed|read_uncommitted auto|manual
    poll                                           PARTITION:OFFSET:KEY:VALUE:HEADER=VALUE...
    assignment                                     PARTITION...
    leave
    topics                                         TOPIC...
    create_topic TOPIC PARTITIONS SETTING VALUE
    partitions TOPIC                               their number
    grow TOPIC PARTITIONS
    setting TOPIC SETTING                          its value
    change TOPIC SETTING VALUE
    delete_records TOPIC OFFSET                    (of partition 0)
    delete_topic TOPIC
    groups                                         GROUP...
    members GROUP                                  their number
    group_offset GROUP TOPIC                       the committed offset of partition 0
    delete_group GROUP

A driver connects securely if these environment variables are set. All files are PEM.

    CLIENT_CA                                          the server's authority; turns TLS on
    CLIENT_CERT, CLIENT_KEY                            a client certificate and its key
    CLIENT_MECHANISM, CLIENT_USER, CLIENT_PASSWORD     a SASL login
"""
import select
import subprocess
import threading
from collections.abc import Callable

from tests.support.server import until

PATIENCE_S = 120


class StepError(Exception):
    """The client library reported an error."""


class Driver:
    def __init__(self, process: subprocess.Popen[str]):
        assert process.stdin is not None and process.stdout is not None
        self.steps, self.answers = process.stdin, process.stdout

    def __call__(self, step: str, *arguments: object) -> list[str]:
        print(step, *arguments, file=self.steps, flush=True)
        if not select.select([self.answers], [], [], PATIENCE_S)[0]:
            raise AssertionError(f"{step}: no answer within {PATIENCE_S} s")
        match self.answers.readline().split():
            case ["ok", *words]:
                return words
            case ["error", *words]:
                raise StepError(f"{step}: {' '.join(words)}")
            case other:
                raise AssertionError(f"{step}: the driver ended, or said {other}")


class Member:
    """A consumer that polls on a thread, as some libraries block until all members have joined."""

    def __init__(self, driver: Driver, group: str = "g", protocol: str = "classic",
                 isolation: str = "read_committed", commits: str = "auto"):
        self.driver = driver
        self.records: list[str] = []
        self.partitions: set[int] = set()
        self.polling = True
        self.error: Exception | None = None
        driver("subscribe", "t", group, protocol, isolation, commits)
        self.thread = threading.Thread(target=self.poll, daemon=True)
        self.thread.start()

    def poll(self) -> None:
        try:
            while self.polling:
                self.records += self.driver("poll")
                self.partitions = set(map(int, self.driver("assignment")))
        except Exception as error:
            self.error = error

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        until(lambda: f"{what}; it has {self.partitions} and {len(self.records)} records",
              lambda: self.error or condition(), PATIENCE_S)
        if self.error:
            raise self.error

    def read(self, count: int) -> list[str]:
        """Waits for at least `count` records and returns all records read so far."""
        self.wait(f"a member reads {count} records", lambda: len(self.records) >= count)
        return list(self.records)

    def pause(self) -> None:
        """Stops polling, so that the driver can execute other steps."""
        self.polling = False
        self.thread.join()
        if self.error:
            raise self.error

    def leave(self) -> None:
        self.pause()
        self.driver("leave")
