import os
import time

from flask import Flask
from prometheus_flask_exporter import PrometheusMetrics

app = Flask(__name__)
PrometheusMetrics(app)


@app.get("/health")
@app.get("/up")
def health():
    return "ok"


@app.get("/status/<int:code>")
def status(code):
    return "done", code


@app.get("/slow")
def slow():
    time.sleep(1.2)
    return "done"


app.run(host="127.0.0.1", port=int(os.environ["PORT"]))
