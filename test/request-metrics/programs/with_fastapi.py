import os
import time

import uvicorn
from fastapi import FastAPI, Response
from prometheus_fastapi_instrumentator import Instrumentator

app = FastAPI()
Instrumentator().instrument(app).expose(app)


@app.get("/health")
@app.get("/up")
def health():
    return "ok"


@app.get("/status/{code}")
def status(code: int):
    return Response(status_code=code)


@app.get("/slow")
def slow():
    time.sleep(1.2)


uvicorn.run(app, host="127.0.0.1", port=int(os.environ["PORT"]))
