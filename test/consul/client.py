"""Calls the key-value API with py-consul, and prints the results. Arguments: the port and the token."""
import sys

import consul

client = consul.Consul(host="127.0.0.1", port=int(sys.argv[1]), token=sys.argv[2])
kv = client.kv
print("missing:", kv.get("python/a")[1])
print("create:", kv.put("python/a", b"\x00\xff", cas=0, flags=7), kv.put("python/a", "again", cas=0))
print("empty:", kv.put("python/b/c", None), kv.get("python/b/c")[1]["Value"])
index, item = kv.get("python/a")
print("get:", item["Value"], item["Flags"])
print("keys:", kv.get("python/", keys=True, separator="/")[1])
print("timeout:", kv.get("python/a", index=index, wait="10ms")[0] == index)
print("delete:", kv.delete("python/", recurse=True), kv.get("python/a", index=index)[1])
print("leader:", client.status.leader() != "")
