# SPDX-License-Identifier: Apache-2.0
"""A network that delays and loses packets as netem does, which not every kernel has. Each cable is
a pair of tap devices, and a thread carries the frames between them."""
import contextlib
import fcntl
import heapq
import os
import random
import selectors
import struct
import threading
import time

import netns

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454ca, 0x2, 0x1000


def open_tap(name: str) -> int:
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    return fd


class Cables:
    """Each frame that a machine sends is lost with the probability `loss`, or else is delayed by
    `delay_s` plus or minus up to `jitter_s`. So frames overtake each other."""

    def __init__(self) -> None:
        self.delay_s = self.jitter_s = self.loss = 0.0
        self.sent = self.lost = 0
        self.ends = selectors.EpollSelector()
        self.in_flight: list[tuple[float, int, bytes]] = []
        threading.Thread(target=self.carry, daemon=True).start()

    def make(self, inside: str, outside: str, space: str) -> None:
        machine, bridge = open_tap(inside), open_tap(outside)
        netns.ip("link", "set", inside, "netns", space)
        self.ends.register(machine, selectors.EVENT_READ, (bridge, True))
        self.ends.register(bridge, selectors.EVENT_READ, (machine, False))

    def take(self, end: selectors.SelectorKey) -> None:
        try:
            frame = os.read(end.fd, 65536)
        except OSError:  # its namespace is gone
            self.ends.unregister(end.fd)
            return
        to, is_from_machine = end.data
        due = time.monotonic()
        if is_from_machine:
            self.sent += 1
            if random.random() < self.loss:
                self.lost += 1
                return
            due += self.delay_s + random.uniform(-self.jitter_s, self.jitter_s)
        heapq.heappush(self.in_flight, (due, to, frame))

    def carry(self) -> None:
        while True:
            wait_s = self.in_flight[0][0] - time.monotonic() if self.in_flight else None
            for end, _ in self.ends.select(wait_s):
                self.take(end)
            while self.in_flight and self.in_flight[0][0] <= time.monotonic():
                with contextlib.suppress(OSError):  # the device is down
                    os.write(*heapq.heappop(self.in_flight)[1:])
