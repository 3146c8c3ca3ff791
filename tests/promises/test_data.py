"""Data that a released program has written opens whole, and its open work ends."""

import json

import pytest
from kinds import KINDS
from stores import ANSWERS, AUDIT, FIXTURES, load, serving, unpack, without_new_fields

CASES = [
    ("sqlite-1", "sqlite"),
    ("sqlite-9", "sqlite"),
    ("sqlite-10", "sqlite"),
    ("postgres-2", "postgres"),
    ("postgres-4", "postgres"),
    ("export-2", "sqlite"),
    ("export-2", "postgres"),
]


@pytest.mark.parametrize(("fixture", "store"), CASES)
def test_released_data_reads_the_same_and_its_work_ends(fixture, store, tmp_path, request):
    unpack(FIXTURES / f"{fixture}.tar.xz", tmp_path)
    released = json.loads((tmp_path / ANSWERS).read_text())
    url = None
    if store == "postgres":
        postgres = request.getfixturevalue("postgres")
        url = postgres.url(postgres.create_database())
    with serving(*load(tmp_path, url), *AUDIT) as server:
        kinds = {name: KINDS[name](server) for name in released}
        for name, kind in kinds.items():
            assert without_new_fields(kind.read(), released[name]) == released[name], name
        for kind in kinds.values():
            kind.finish()


def test_each_fixture_has_a_case():
    assert {path.name for path in FIXTURES.iterdir()} == {f"{fixture}.tar.xz" for fixture, _ in CASES}
