"""The OpenAPI document that a node serves, judged by the reference validator."""
import json

import pytest
from conftest import finish
from http_client import Connection
from openapi_spec_validator import OpenAPIV31SpecValidator
from servers import Tribe


@pytest.fixture(scope="module")
def served():
    node = Tribe().start()
    with Connection(node.port) as client:
        body = client.request("GET", "/openapi.json").body
    finish(node)
    return body


def unique(pairs):
    """JSON parsers keep the last of two members with one name, and so hide the mistake."""
    names = [name for name, _ in pairs]
    assert len(names) == len(set(names)), f"repeated names: {names}"
    return dict(pairs)


def faults(document):
    return [error.message for error in OpenAPIV31SpecValidator(document).iter_errors()]


def test_the_served_document_is_valid_openapi(served):
    assert faults(json.loads(served, object_pairs_hook=unique)) == []


def test_the_validator_finds_a_response_without_a_description(served):
    document = json.loads(served)
    document["paths"] = {"/livez": document["paths"]["/livez"]}
    del document["paths"]["/livez"]["get"]["responses"]["200"]["description"]
    assert faults(document)
