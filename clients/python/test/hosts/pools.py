"""Each request has a pool, which its `with` block kills. The argument is the start method."""

import multiprocessing
import sys
import time

from server import serve
from web import read


def work():
    read()
    time.sleep(0.3)  # Time for a report.
    return read()


def read_in_pool():
    with multiprocessing.get_context(sys.argv[1]).Pool(1) as pool:
        return pool.apply(work)


if __name__ == "__main__":
    serve(read_in_pool)
