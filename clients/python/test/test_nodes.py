import unittest

from changewell._nodes import Nodes


def attempts(*, only_configured: bool) -> list[str]:
    nodes = Nodes(["https://proxy"], only_configured=only_configured)
    nodes.arrive("1")
    nodes.learn("1", ["removed:1"])
    nodes.learn("1", ["", "127.0.0.2:1", "localhost:1", "[::1]:1", "0.0.0.0:1", "a:1"])
    nodes.learn("2", ["foreign:1"])
    result = []
    for _ in range(4):
        nodes.skip()
        result.append(nodes.current.base)
    return result


class NodesTest(unittest.TestCase):
    def test_tries_the_url_before_each_remote_member(self) -> None:
        self.assertEqual(attempts(only_configured=False), ["https://proxy", "https://a:1"] * 2)

    def test_ignores_the_members_on_request(self) -> None:
        self.assertEqual(attempts(only_configured=True), ["https://proxy"] * 4)
