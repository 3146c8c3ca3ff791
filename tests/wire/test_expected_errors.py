"""The RPCs for expected errors. tests/operations/test_diagnosis.py has their effect on problems and alerts."""

import uuid

import pytest
from own_service import own

pytestmark = pytest.mark.ours


def test_a_second_mark_replaces_the_first():
    key = {"workType": {"jobQueue": f"a/b {uuid.uuid4()}"}, "error": "card declined"}
    first = own("SetExpectedError", {"key": key}).json["expectedError"]
    own("SetExpectedError", {"key": {**key, "error": " card\r\ndeclined "}, "note": "normal"})
    listed = own("ListExpectedErrors").json["expectedErrors"]
    assert [(it["id"], it["note"]) for it in listed if it["key"] == key] == [(first["id"], "normal")]
    assert [own("DeleteExpectedError", id=first["id"]).status for _ in range(2)] == [200, 404]


@pytest.mark.parametrize("key", [{}, {"error": "e"}, {"workType": {"jobQueue": "q"}}, {"workType": {"jobQueue": ""}, "error": "e"}])
def test_a_mark_needs_a_name_and_an_error(key):
    assert own("SetExpectedError", {"key": key}).status == 400
