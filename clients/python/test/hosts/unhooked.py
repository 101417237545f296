"""The application of `web`, for a server that forks without the fork handlers of Python.

If a thread has the interpreter lock at such a fork, the child never gets it. So the threads end first.
"""

import threading

import web

application = web.application
web.acme.close()
for thread in threading.enumerate():
    if thread.daemon:
        thread.join()
