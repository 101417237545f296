import re

_LENGTH_MAX = 1000
_SURROGATE = re.compile(r"[\ud800-\udfff]")


def reportable(reason: str) -> str:
    """Return a text that a node accepts. Python decodes invalid bytes of file names to surrogates."""
    return _SURROGATE.sub("\ufffd", reason[:_LENGTH_MAX])
