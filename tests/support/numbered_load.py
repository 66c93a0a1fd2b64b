# SPDX-License-Identifier: Apache-2.0
"""A steady load for tests that restart servers."""
import json
import threading

from tests.support.raw_kafka import Closed, batch
from tests.support.server import until


class Load(threading.Thread):
    """Produces numbered records, one at a time and idempotently, to whichever broker takes them."""

    def __init__(self, leader, brokers):
        super().__init__(daemon=True)
        self.brokers, self.acknowledged, self.done = brokers, 0, threading.Event()
        with leader.connect() as c:
            _, self.producer, self.epoch = c.init_producer_id()

    def try_to_send(self, node):
        value = json.dumps({"k": "a", "i": self.acknowledged}).encode()
        try:
            with node.connect(timeout=5) as c:
                return c.produce("events", 0, batch([(None, value)], producer_id=self.producer,
                                                    epoch=self.epoch,
                                                    sequence=self.acknowledged))[0] == 0
        except (OSError, Closed):
            return False

    def run(self):
        while not self.done.wait(0.005):
            until("a node takes it", lambda: any(map(self.try_to_send, self.brokers)))
            self.acknowledged += 1

    def wait_for_more(self):
        wanted = self.acknowledged + 10
        until("the load continues", lambda: self.acknowledged >= wanted)
