"""docs/operate/runbooks/cold-store.md"""

from client import eventually
from cold import ColdServer, finished
from runbook import blocks, shell


def test_cold_store(tmp_path):
    with ColdServer(tmp_path, buckets=2) as server:
        code = {name: block[0] for name, block in blocks("cold-store").items()}
        assert code.keys() == {"look", "check", "repair", "adopt"}
        variables = {"TEMPORAL_ADDRESS": server.address}
        finished(server.client)
        server.await_cold(1)
        [pack] = server.packs(1)
        pack.unlink()

        assert pack.name in shell(code["check"], variables, fails=True)
        said = shell(code["look"], variables)
        assert "1 pack of the cold store is missing or damaged" in said and "steadfast runbook cold-store" in said
        shell(code["repair"], variables)
        assert pack.read_bytes() == server.packs(0)[0].read_bytes()
        shell(code["check"], variables)
        eventually(lambda: "Nothing needs attention" in shell(code["look"], variables) or None, every=0.5)

        (server.buckets[0] / "owner").unlink()
        assert "owns its buckets now" in shell(code["adopt"].strip() + " --yes", variables)
