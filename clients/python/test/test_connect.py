import os
import unittest
from unittest.mock import patch

from test_replica import URL

from changewell import aconnect


class ConnectTest(unittest.IsolatedAsyncioTestCase):
    async def test_an_option_replaces_all_variables_of_its_group(self) -> None:
        variables = {
            "CHANGEWELL_URL": "invalid",
            "CHANGEWELL_USER": "invalid",
            "CHANGEWELL_TOKEN": "in valid",
        }
        with patch.dict(os.environ, variables), self.assertRaisesRegex(ValueError, "^The user must have"):
            await aconnect("acme", url=URL, user="no colon", folder=None)

    async def test_opens_a_replica_for_asyncio(self) -> None:
        with patch.dict(os.environ, CHANGEWELL_URL=URL):
            async with await aconnect("acme", folder=None) as replica:
                self.assertEqual(replica.status.state, "current")
