import logging
from http.client import HTTPException

log = logging.getLogger("changewell")


class ChangewellError(Exception):
    """An error response of a node, or a failure of the replica.

    `code` is from the server's list of errors, such as TENANT_NOT_FOUND, or one of these:

    - UNREACHABLE: the connection has failed
    - INVALID_RESPONSE: the response is damaged, or is not from a node
    - INHERITANCE_UNSUPPORTED: inheritance needs a newer node
    - RING_NOT_FOUND: the picked ring does not exist, or is not a ring
    - REJECTED: `validate` has rejected the newest state
    - UNSEAL_FAILED: a sealed value cannot be opened
    - CLOSED: the replica is not open
    """

    def __init__(self, code: str, message: str, status: int | None = None) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.status = status
        self.cluster_id = ""
        self.retry_after_seconds = 0

    def __str__(self) -> str:
        return self.message


def problem_of(error: Exception) -> ChangewellError:
    """Convert an error that has occurred while a response was read."""
    if isinstance(error, ChangewellError):
        # The frames of a traceback would keep old snapshots in memory.
        return error.with_traceback(None)
    if isinstance(error, OSError | HTTPException):
        return ChangewellError("UNREACHABLE", f"The connection was lost: {error}")
    return ChangewellError("INVALID_RESPONSE", f"The response is damaged: {type(error).__name__}: {error}")


def is_denial(problem: ChangewellError) -> bool:
    """Return whether a node refuses the credentials, the tenant or the request itself."""
    # A proxy can send the same status while its server starts.
    return problem.code != "INVALID_RESPONSE" and problem.status in (400, 401, 403, 404)
