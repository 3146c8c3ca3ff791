"""Data that a released program has written opens whole, and its open work ends."""

import pytest
from stores import AUDIT, FIXTURES, ON_CASSANDRA, assert_whole, load, serving, unpack

EXPORTS = ["export-2", "export-3-c2c4fa9a", "export-3-b91c58c1"]
ON_SQLITE = ["sqlite-1", "sqlite-9", "sqlite-10", "sqlite-10-c2c4fa9a", "sqlite-11-c2c4fa9a", "sqlite-11-b91c58c1", *EXPORTS]
ON_POSTGRES = [
    *("postgres-2", "postgres-3-c2c4fa9a", "postgres-4", "postgres-4-c2c4fa9a", "postgres-5-c2c4fa9a", "postgres-5-b91c58c1"),
    *EXPORTS,
]
CASES = [
    *((fixture, "sqlite") for fixture in ON_SQLITE),
    *(pytest.param(fixture, "postgres", marks=pytest.mark.needs("postgres")) for fixture in ON_POSTGRES),
]


@pytest.mark.parametrize(("fixture", "store"), CASES)
def test_released_data_reads_the_same_and_its_work_ends(fixture, store, tmp_path, request):
    unpack(FIXTURES / f"{fixture}.tar.xz", tmp_path)
    url = None
    if store == "postgres":
        postgres = request.getfixturevalue("postgres")
        url = postgres.url(postgres.create_database())
    with serving(*load(tmp_path, url), *AUDIT) as server:
        assert_whole(server, tmp_path)


def test_each_fixture_has_a_case():
    assert {path.name for path in FIXTURES.iterdir()} == {f"{fixture}.tar.xz" for fixture in ON_SQLITE + ON_POSTGRES + ON_CASSANDRA}
