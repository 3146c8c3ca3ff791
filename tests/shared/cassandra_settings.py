"""Parts of cassandra.yaml. A value of None leaves a setting out."""

from pathlib import Path
from typing import Any

from certificates import Certificate

Settings = dict[str, Any]

_TOKENS = 16
DEFAULTS: Settings = {
    "commitlog_sync": "batch",
    "paxos_variant": "v2",
    "storage_compatibility_mode": "NONE",
    "partitioner": "org.apache.cassandra.dht.Murmur3Partitioner",
    "endpoint_snitch": "SimpleSnitch",
    "num_tokens": _TOKENS,
    "auto_snapshot": False,
}
# Each start of a node writes values of the greatest size, and a suite starts hundreds of nodes. Without these two
# limits, each replica keeps up to 8 GiB of commit log, and a hint for each such write that times out on a peer.
DISK_LIMITS: Settings = {"commitlog_total_space": "1GiB", "max_hints_size_per_host": "512MiB"}
NEWCOMER: Settings = {"auto_bootstrap": True, "allocate_tokens_for_local_replication_factor": 3}
PERIODIC_COMMIT_LOG: Settings = {"commitlog_sync": "periodic", "commitlog_sync_period": "10000ms"}
# The superuser and its password are both `cassandra`.
PASSWORDS: Settings = {"authenticator": "PasswordAuthenticator", "authorizer": "CassandraAuthorizer"}


def founder(number: int, count: int) -> Settings:
    """The first replicas have fixed and even shares, so they can start at the same time."""
    total = _TOKENS * count
    tokens = (index * 2**64 // total - 2**63 + 2 for index in range(number - 1, total, count))
    return {"auto_bootstrap": False, "initial_token": ",".join(map(str, tokens))}


def network(host: str, listen_host: str, port: int, storage_port: int, seeds: list[str]) -> Settings:
    parameters = {"seeds": ",".join(f"{seed}:{storage_port}" for seed in seeds)}
    return {
        "listen_address": listen_host,
        "rpc_address": listen_host,
        "broadcast_address": host,
        "broadcast_rpc_address": host,
        "native_transport_port": port,
        "storage_port": storage_port,
        "seed_provider": [{"class_name": "org.apache.cassandra.locator.SimpleSeedProvider", "parameters": [parameters]}],
    }


def client_tls(certificate: Certificate, client_ca: Path | None) -> Settings:
    parameters = {
        "private_key": certificate.key.read_text() + certificate.cert.read_text(),
        "trusted_certificates": (client_ca or certificate.cert).read_text(),
    }
    factory = {"class_name": "org.apache.cassandra.security.PEMBasedSslContextFactory", "parameters": parameters}
    options = {"enabled": True, "optional": False, "require_client_auth": client_ca is not None, "ssl_context_factory": factory}
    return {"client_encryption_options": options}
