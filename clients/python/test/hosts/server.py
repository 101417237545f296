import os
from wsgiref.simple_server import make_server

from web import application


def serve(read):
    """Answer each request with the result of a function."""
    server = make_server("127.0.0.1", int(os.environ["PORT"]), lambda *args: application(*args, read))
    server.serve_forever()
