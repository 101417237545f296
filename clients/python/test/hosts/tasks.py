"""Each request runs a task in a child of Celery."""

import os
import threading

from celery import Celery, signals
from server import serve
from web import read

app = Celery(broker="memory://", backend=f"file://{os.environ['HOME']}")
app.conf.broker_transport_options = {"polling_interval": 0.05}
task = app.task(read)


@signals.worker_ready.connect
def start(**_):
    threading.Thread(
        target=serve, args=[lambda: task.delay().get(interval=0.05, disable_sync_subtasks=False)], daemon=True
    ).start()
