"""The cache of the client for web applications, on real nodes."""
import gzip

import pytest
from application import Application, JavaScriptError
from expectations import expect_value, is_served
from servers import free_port
from waiting import wait_until

pytestmark = [pytest.mark.clustered, pytest.mark.usefixtures("way")]

# `load` counts how often it is called.
LOAD = "const load = () => { kept.loads = (kept.loads ?? 0) + 1; return { name: 'Ada', number: kept.loads } };"


@pytest.fixture
def url(node) -> str:
    wait_until(lambda: is_served(node.port), "the node is ready")
    return f"http://127.0.0.1:{node.port}"


@pytest.fixture
def application(url):
    with Application(url) as application:
        yield application


@pytest.fixture
def cluster(start_cluster):
    cluster = start_cluster()
    wait_until(lambda: all(is_served(node.port) for node in cluster.nodes), "all nodes are ready", 30)
    return cluster


def test_a_value_is_loaded_once_and_then_cached(application, client, key, path):
    for _ in range(3):
        value = application.run(LOAD + "return tribe.cacheWithRefresh(key, load, { ttl: 300 })", key=key)
        assert value == {"name": "Ada", "number": 1}
        wait_until(lambda: client.request("GET", path).status == 200, "the value is cached")
    response = expect_value(client.request("GET", path), b'{"name":"Ada","number":1}')
    assert response["content-type"] == "application/json"
    assert 290 < int(response["cache-status"].rpartition("ttl=")[2]) <= 300


def test_concurrent_callers_of_all_processes_share_one_load(url, key):
    call = """
        const load = async () => {
          kept.loads = (kept.loads ?? 0) + 1
          await new Promise(resolve => setTimeout(resolve, 300))
          return 'v'
        }
        const values = await Promise.all(Array.from({ length: 100 }, () => tribe.cacheWithRefresh(key, load)))
        return [values.every(value => value === 'v'), kept.loads ?? 0]"""
    with Application(url) as first, Application(url) as second:
        for application in (first, second):
            application.run("return tribe.get('warm')")
        answers = [(each, each.begin(call, key=key)) for each in (first, second)]
        results = [each.finish(number) for each, number in answers]
    assert [is_right for is_right, _ in results] == [True, True]
    assert sum(loads for _, loads in results) == 1


def test_an_old_value_is_given_out_while_a_new_one_is_loaded(application, client, key, path):
    call = LOAD + "return tribe.cacheWithRefresh(key, load, { ttl: 0.05, stale: '1h' })"
    assert application.run(call, key=key)["number"] == 1
    wait_until(lambda: client.request("GET", path + "?refresh=1ms").status == 200, "the value is cached")
    wait_until(lambda: client.request("GET", path).status == 404, "the value is stale")
    wait_until(lambda: application.run(call, key=key)["number"] > 1, "the new value has come")


def test_a_change_is_seen_by_all_processes(url, key):
    with Application(url) as first, Application(url) as second:
        assert first.run("return tribe.set(key, 1, { tags: ['a,b', 'c'] })", key=key)
        assert second.run("return tribe.get(key)", key=key) == 1
        assert first.run("return tribe.invalidate({ tag: 'a,b' })")
        assert second.run("return tribe.get(key)", key=key) is None
        assert first.run("return tribe.set(key, 2)", key=key)
        assert second.run("return tribe.del(key)", key=key)
        assert first.run("return tribe.get(key)", key=key) is None


def test_dates_and_large_integers_survive(application, key):
    assert application.run("""
        const text = ['$date:x', '$$date:x', '$5', '$bigint:']
        await tribe.set(key, { at: new Date(0), none: new Date(NaN), big: 2n ** 70n, text })
        const found = await tribe.get(key)
        return [found.at.getTime(), found.none, String(found.big), found.text]""", key=key) == [
            0, None, str(2**70), ["$date:x", "$$date:x", "$5", "$bigint:"]]


@pytest.mark.parametrize("key", ["", ".", "..", "a/b?c#d", "é €😀", "\ud83d", "x" * 600])
def test_no_key_makes_a_page_fail(application, key):
    assert application.run("return tribe.cacheWithRefresh(key, () => 5)", key=key) == 5
    application.run("return [await tribe.get(key), await tribe.del(key)]", key=key)


def test_keys_that_are_read_together_give_what_they_give_singly(application, client, key):
    for name, headers, body in [
            ("bytes", {}, b"\xff\x00\xc3"), ("mark", {}, b"\xef\xbb\xbf[1]"), ("empty", {}, b""),
            ("packed", {"Content-Encoding": "gzip"}, gzip.compress(b"[2]"))]:
        assert client.request("PUT", f"/v1/cache/{key}{name}", headers, body).status == 201
    together, singly = application.run("""
        const own = ['a/b?c%41', 'é €😀', '\\ud83d'].map(name => key + name)
        for (const each of own) await tribe.set(each, [each], { ttl: 300 })
        const others = ['bytes', 'mark', 'empty', 'packed', 'missing', 'é'.repeat(300)].map(name => key + name)
        const keys = [...own, ...others, '', '.', '..']
        const singly = []
        for (const each of keys) singly.push(await tribe.get(each))
        return [await Promise.all(keys.map(tribe.createTribe().get)), singly]""", key=key)
    assert together == singly
    assert together[3:8] == ["\ufffd\x00\ufffd", [1], "", [2], None]


def test_a_page_never_fails_though_nodes_are_killed(cluster):
    first, second, third = cluster.nodes
    page = LOAD + "return tribe.cacheWithRefresh('page', load)"
    with Application(first.url, second.url, third.url) as application:
        assert application.run(page)["number"] == 1
        wait_until(lambda: application.run("return tribe.get('page')"), "the page is cached")
        first.kill()
        assert application.run(page)["number"] == 1
        first.start()
        second.kill()
        third.kill()
        assert application.run(page)["name"] == "Ada"
        cluster.end()
        assert application.run(page)["name"] == "Ada"


@pytest.mark.parametrize("hosts", [[], ["http://127.0.0.1", "127.0.0.1"]], ids=["no variable", "nobody listens"])
def test_without_any_node_pages_work_and_enqueue_rejects(hosts):
    urls = [f"{host}:{free_port()}" for host in hosts]
    with Application(*urls) as application:
        for _ in range(3):
            assert application.run(LOAD + "return tribe.cacheWithRefresh('page', load, { ttl: 300 })")["number"] == 1
        assert application.run("return tribe.safeStripeCall(() => 5, null)") == 5
        application.run("tribe.track.user('ada')")
        with pytest.raises(JavaScriptError) as refusal:
            application.run("return tribe.enqueue('send_email', {})")
        assert refusal.value.name == "TribeError"
        assert refusal.value.code == ("unreachable" if urls else "no_url")
