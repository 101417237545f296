"""Adapts schemathesis to this API: leaves out requests that must not run in a test, and lists accepted differences."""

import os
import re

import schemathesis


@schemathesis.hook
def before_load_schema(context, raw_schema):
    for operations in raw_schema["paths"].values():
        for operation in operations.values():
            # All operations share these headers. Testing them everywhere would triple the number of requests.
            operation["parameters"] = [item for item in operation["parameters"] if "$ref" not in item]
    # The node calls webhooks and health checks, and connects to new members.
    for setting in ["webhooks", "healthChecks"]:
        del body_of(raw_schema, "/cluster/settings", "put")[setting]
    del raw_schema["paths"]["/cluster/health-checks/test"]
    for path, method in [("/cluster/members", "post"), ("/cluster/members/{id}", "put")]:
        for field in ["peerAddress", "apiAddress"]:
            body_of(raw_schema, path, method)[field]["pattern"] = rf"^127\.0\.0\.1:{os.environ['MEMBER_PORT']}$"
    # The node calls issuers. With this URL and fixed keys, it calls none.
    issuer = body_of(raw_schema, "/issuers/{name}", "put")
    issuer["url"]["pattern"] = "^issuer$"
    for field in ["keysUrl", "clientId"]:
        del issuer[field]


@schemathesis.hook
def before_call(context, case, kwargs):
    # With authentication, all later requests would fail. The node refuses this request from a web page.
    if case.path == "/auth/enable":
        case.headers["Origin"] = "http://localhost"


def body_of(raw_schema, path, method):
    return raw_schema["paths"][path][method]["requestBody"]["content"]["application/json"]["schema"]["properties"]


# Reasons for status 400 that the OpenAPI document cannot express.
inexpressible = re.compile("|".join([
    # JSON Schema counts characters, but the node counts bytes. Not every regex engine supports Unicode properties.
    "bytes of UTF-8", "segments of at most", "invisible characters", "normalization form NFC",
    # OpenAPI describes each parameter on its own.
    "cannot be combined with If-Match", "cannot be combined with collection", "cannot be combined with revision",
    "^requires tenant", "^requires cluster", "cannot be combined with (descendants|deleted|ttlSeconds|since|a proposal)",
    # JSON Schema can require unique items, but not unique names of items.
    "is already in the list",
    # A pattern for all IPv6 addresses would be unreadable.
    "must be host:port",
    # JSON Schema cannot compare two fields.
    "inside the value that is moved", "must not be before since",
    # Rights and subjects have rules that their descriptions state.
    "must name a tenant, unless", "only as a whole segment", "without control characters",
    # JSON Schema cannot check keys and certificates, and these fields depend on each other.
    "must be a public key", "must be a certificate", "must be a URL such as", "cannot be combined with keysUrl", "^requires clientId",
    "must have callbackUrl", "^is required with `failed`", "is already used by the issuer",
    "is not a point on the curve",
    # The descriptions of these fields of a report state how they depend on each other.
    "^requires the state `starting`", "^cannot be combined with `job`",
    # Stages depend on the stored rings and checks, and on the changes. The description of `ring` states its rule.
    "names no ring", "is neither a ring nor a percentage", "names a health check that does not exist", "for a write that puts no key",
    "must be a percentage above", "must be above the earlier percentages", "ring of an earlier stage", "^requires a parent",
    "cannot be proposed or staged", "only the last segment of the name of a ring",
    # The minimum depends on another setting.
    "must be at least twice heartbeatMs",
    # Schemathesis removes the quotes from the header If-Match.
    "one entity tag",
]))

# Invalid requests that the node accepts.
tolerated = re.compile("|".join([
    # HTTP servers ignore unknown headers.
    "in header - object with unexpected properties",
    # The file settings.toml replaces these parameters, or a header that overrides them.
    "parameter `(block|since|wait)` in query",
]))


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Returns whether the failure counts."""
    if response.status_code < 400:
        return tolerated.search(str(failure)) is None
    problem = response.json()
    # An earlier request drained the node, or `before_call` added a header.
    return problem["code"] not in ("DRAINING", "GRANT_REFUSED") and inexpressible.search(problem.get("reason", "")) is None
