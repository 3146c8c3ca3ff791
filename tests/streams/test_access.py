"""Tokens, roles, and the pages of other web sites."""

from datetime import UTC, datetime, timedelta

import pytest
from client import eventually
from http_api import request
from own_service import own
from secured import Secured
from streams import EVENT_SOURCE, JSON, Stream

PAGE = {"origin": "https://shop.example"}


@pytest.fixture(params=["server", "secured"])
def stream(request):
    server = request.getfixturevalue(request.param)
    stream = Stream(server, headers=server.admin.headers if isinstance(server, Secured) else {}).create()
    stream.append("secret")
    return stream


def bearer(token):
    return {"authorization": f"Bearer {token}"}


def test_a_token_opens_its_stream_to_any_page(stream):
    token, page = stream.token()["token"], stream.through(headers=PAGE)
    for reply in [page.request(token=token), page.request(headers=bearer(token))]:
        assert (reply.json, reply.headers["access-control-allow-origin"]) == (["secret"], "*")
        assert reply.headers["cache-control"].startswith("private")
    assert page.request("HEAD", token=token).status == 200
    without = page.request()
    assert without.status == 403 and "access-control-allow-origin" not in without.headers


def test_a_page_can_read_why_its_token_is_refused(stream):
    page, token = stream.through(headers=PAGE), stream.token()["token"]
    expired, foreign = stream.token("0.000001s")["token"], stream.token(name="other")["token"]
    of_workflow = stream.token(workflowId="w")["token"]
    for given, status, words in [
        (token[:-2], 401, "not valid"),
        ("undefined", 401, "not valid"),
        ("", 401, "not valid"),
        (expired, 401, "expired"),
        (foreign, 403, "another stream"),
        (of_workflow, 403, "another stream"),
    ]:
        for reply in [page.request(token=given), page.request(headers=bearer(given)), page.request(headers=EVENT_SOURCE, token=given)]:
            assert reply.refuses(status, words), (given, reply)
            assert reply.headers["access-control-allow-origin"] == "*"


def test_a_token_only_reads(stream):
    holder = stream.through(headers=bearer(stream.token()["token"]))
    for method in ["PUT", "POST", "DELETE"]:
        assert holder.request(method, b"1", {"content-type": JSON}).refuses(403, "only allows reading")
    assert holder.request().json == ["secret"]


def test_a_reader_is_cut_off_when_its_token_expires(stream):
    lasting = stream.through().events(token=stream.token()["token"])
    brief = stream.through().events(token=stream.token("8s")["token"])
    assert "expired" in brief.next("error").data
    stream.append("later")
    assert list(brief) == []
    assert [lasting.next("data").data for _ in range(2)] == ['["secret"]', '["later"]']


def test_the_time_of_a_token_is_limited(secured):
    where = {"headers": secured.admin.headers, "address": secured.http_address}
    for ttl in ["0s", "-1s", "86401s"]:
        assert "at most a day" in own("CreateStreamToken", {"stream": {"name": "s"}, "ttl": ttl}, **where).json["message"]
    key = secured.admin.create_key("default:read", lifetime="600s")
    end = datetime.fromisoformat(Stream(secured, headers=key.headers).token("3600s")["expireTime"])
    assert end <= datetime.now(UTC) + timedelta(seconds=600)


def test_a_token_opens_nothing_else(secured):
    stream = Stream(secured, headers=secured.admin.headers).create()
    token = stream.token()["token"]
    for path in ["/api/v1/namespaces/default/workflows", f"/api/v1/namespaces/default/streams/read?stream.name={stream.name}"]:
        assert request("GET", path, headers=bearer(token), address=secured.http_address).status == 403
    assert own("CreateStreamToken", {"stream": {"name": "s"}}, headers=bearer(token), address=secured.http_address).status == 403
    for namespace in [secured.admin.create_namespace(), "unknown"]:
        elsewhere = stream.through()
        elsewhere.path = stream.path.replace("default", namespace)
        assert elsewhere.request(token=token).refuses(403, "another stream")


def test_roles_apply(secured):
    reader, worker = (secured.admin.create_key(f"default:{role}") for role in ["read", "worker"])
    outsider = secured.admin.create_key(f"{secured.admin.create_namespace()}:admin")
    stream = Stream(secured, headers=worker.headers).create()
    stream.append(1)
    assert stream.through(headers=reader.headers).request().json == [1]
    assert stream.through(headers=reader.headers).post(2).refuses(403, "needs worker")
    assert stream.request("DELETE").refuses(403, "needs write")
    assert stream.through().request().refuses(401, "no API key")
    assert stream.through().post("x" * 100_000).refuses(401, "no API key")
    # The shared read of another reader does not help it.
    following = stream.events()
    assert stream.through(headers=outsider.headers).request(headers=EVENT_SOURCE).refuses(403, "no role")
    following.close()


def test_a_reader_is_cut_off_when_its_key_is_revoked(secured):
    key = secured.admin.create_key("default:read")
    stream = Stream(secured, headers=secured.admin.headers).create()
    revoked, other = stream.through(headers=key.headers).events(), stream.events()
    assert secured.admin.rpc("DeletePrincipal", principal=key.principal).status == 200
    stream.append("later")
    assert other.next("data").data == '["later"]'
    *before, last = revoked
    assert "revoked" in last.data and [event.name for event in before] == ["control"]


def test_no_log_has_a_token(secured):
    stream = Stream(secured, headers=secured.admin.headers).create()
    own_token, foreign = stream.token()["token"], stream.token(name="other")["token"]
    for token in [own_token, foreign]:
        stream.through().request(token=token)
        stream.through(headers=bearer(token)).request()

    def audited():
        reply = secured.admin.run("audit", "--output", "json")
        assert "for another stream" in reply.stdout, reply
        return reply.stdout

    logs = eventually(audited) + secured.log()
    assert "stream-token" in logs
    assert not any(token[-20:] in logs for token in [own_token, foreign])
