"""An application for WSGI and ASGI servers. Each response is the value of settings/workers."""

import os
import subprocess

import changewell

acme = changewell.connect("acme/" + os.environ["TENANT"])


def read():
    # A function for the child makes Python run its fork handlers.
    subprocess.run(["true"], check=True, preexec_fn=lambda: None)
    return str(acme.snapshot.get("settings", "workers"))


def application(environ, start_response, read=read):
    start_response("200 OK", [])
    return [read().encode()]


async def asgi(scope, receive, send):
    if scope["type"] == "lifespan":
        async with acme:
            await receive()
            await send({"type": "lifespan.startup.complete"})
            await receive()
        return await send({"type": "lifespan.shutdown.complete"})
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": read().encode()})
