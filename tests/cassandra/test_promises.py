"""The keyspace of a released program opens whole, and one of a newer version is refused."""

import pytest
from cassandra_rows import select_rows
from keyspaces import Keyspace, doctor
from newer import HIGHER_NOTE, NEWER_VERSION, REFUSAL, refusal_of_start
from stores import (
    AUDIT,
    FIXTURES,
    ON_CASSANDRA,
    assert_whole,
    load,
    serving,
    stop,
    unpack,
)


@pytest.mark.parametrize("fixture", ON_CASSANDRA)
def test_released_data_reads_the_same_and_its_work_ends(fixture, hosts, tmp_path):
    unpack(FIXTURES / f"{fixture}.tar.xz", tmp_path)
    with serving(*load(tmp_path, Keyspace(hosts).url), *AUDIT) as server:
        assert_whole(server, tmp_path)


def test_a_keyspace_with_a_higher_level_is_refused_and_stays_unchanged(hosts):
    keyspace = Keyspace(hosts).migrate()
    with serving(*keyspace.store) as server:
        stop(server)
    # A scan reads all partitions of the notes. The value is an `Option<Bytes>` in postcard's encoding.
    value = bytes([1, len(NEWER_VERSION), *NEWER_VERSION.encode()])
    keyspace.cql(f"INSERT INTO {keyspace.name}.notes (part, key, value) VALUES (0x00, 0x{HIGHER_NOTE.encode().hex()}, 0x{value.hex()})")
    rows = select_rows(keyspace.url)
    assert REFUSAL in refusal_of_start(*keyspace.store)
    assert REFUSAL in doctor(keyspace.url)
    assert select_rows(keyspace.url) == rows
