"""Patches before all other imports, as gevent advises."""

from gevent import monkey

monkey.patch_all()

from web import application  # noqa: E402, F401
