"""Prints what a replica has done to a program with gevent."""

from gevent import monkey

monkey.patch_all()

import os  # noqa: E402

import gevent  # noqa: E402
from web import acme, read  # noqa: E402

parent = os.getpid()


def work():
    while True:
        if os.getpid() != parent:
            print("a greenlet has run in a subprocess")
        gevent.sleep(0)


def follow():
    for snapshot in acme.watch():
        if snapshot.get("settings", "workers") == "bad":
            raise ValueError("cannot apply")


worker = gevent.spawn(work)
loop = gevent.spawn(follow)
for _ in range(5):
    read()
worker.kill()
print("ready")
gevent.sleep(3600)
