"""Data that a released program has written opens whole, and its open work ends."""

import json

import pytest
from kinds import KINDS
from stores import ANSWERS, AUDIT, FIXTURES, load, serving, unpack, without_new_fields

EXPORTS = ["export-2", "export-3-c2c4fa9a"]
ON_SQLITE = ["sqlite-1", "sqlite-9", "sqlite-10", "sqlite-10-c2c4fa9a", "sqlite-11-c2c4fa9a", *EXPORTS]
ON_POSTGRES = ["postgres-2", "postgres-3-c2c4fa9a", "postgres-4", "postgres-4-c2c4fa9a", "postgres-5-c2c4fa9a", *EXPORTS]
CASES = [
    *((fixture, "sqlite") for fixture in ON_SQLITE),
    *(pytest.param(fixture, "postgres", marks=pytest.mark.needs("postgres")) for fixture in ON_POSTGRES),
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
    assert {path.name for path in FIXTURES.iterdir()} == {f"{fixture}.tar.xz" for fixture in ON_SQLITE + ON_POSTGRES}
