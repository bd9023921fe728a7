"""The client with `node:http` and with `fetch`, on the oldest and a current Node.js, with and without TLS."""
from collections.abc import Iterator

import pytest
from application import Application
from certificates import Certificate
from node_versions import TRANSPORTS, path_with_node
from servers import Tribe

pytestmark = [pytest.mark.full, pytest.mark.parametrize("version, variables", TRANSPORTS)]

EACH_SERVICE = """
    const large = 'é'.repeat(200_000)
    await tribe.cacheWithRefresh(key, () => large)
    const mail = tribe.defineJob('mail', { queue: key })
    const running = tribe.worker([mail.handle(to => [to, tribe.currentJob()?.type ?? null], { keepResult: true })])
    const { id } = await mail.enqueue('ada')
    const { result } = await tribe.getJob(id, { wait: '30s' })
    await running.stop()
    return [await tribe.createTribe().get(key) === large, await tribe.del(key), result]"""


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Certificate:
    return Certificate(tmp_path_factory.mktemp("certificate"))


@pytest.fixture(scope="module")
def urls(certificate: Certificate) -> Iterator[dict[str, str]]:
    with Tribe() as plain, Tribe(tls=certificate) as secure:
        yield {"http": f"http://127.0.0.1:{plain.port}", "https": f"https://localhost:{secure.port}"}


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_values_and_jobs_get_through_and_the_process_ends(
        urls: dict[str, str], certificate: Certificate, key: str, scheme: str, version: int,
        variables: dict[str, str]) -> None:
    variables = variables | path_with_node(version) | {"NODE_EXTRA_CA_CERTS": str(certificate.authority)}
    with Application(urls[scheme], **variables) as application:
        assert application.run(EACH_SERVICE, key=key) == [True, True, ["ada", "mail" if version > 18 else None]]
        assert "Tribe:" not in application.end()


def test_a_certificate_of_an_unknown_authority_is_refused_and_logged(
        urls: dict[str, str], version: int, variables: dict[str, str]) -> None:
    with Application(urls["https"], **variables, **path_with_node(version)) as application:
        assert application.run("return tribe.enqueue('mail', 1).catch(error => error.code)") == "unreachable"
        assert "certificate" in application.end()
