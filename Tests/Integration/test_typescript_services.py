"""Jobs, breakers and metrics of the client for web applications, on three real nodes."""
import pytest
from application import Application
from cluster import Cluster
from expectations import is_served
from waiting import wait_until

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("way")]


@pytest.fixture
def cluster():
    cluster = Cluster(3)
    try:
        cluster.start()
        wait_until(lambda: all(is_served(node.port) for node in cluster.nodes), "all nodes are ready", 30)
        yield cluster
    finally:
        cluster.end()


@pytest.fixture
def applications(cluster):
    """One for each node."""
    with (Application(cluster.nodes[0].url) as first, Application(cluster.nodes[1].url) as second,
          Application(cluster.nodes[2].url) as third):
        yield [first, second, third]


def test_each_node_tells_what_all_processes_have_reported(cluster, applications):
    for application in applications:
        application.run("""
            const answer = status => tribe.withMetrics(async () => ({ status }), '/products/:id')()
            for (let number = 0; number < 700; number++) await answer(number % 10 ? 200 : 500)
            tribe.track.user('ada')
            tribe.track.user(process.pid)
            tribe.track.query(3)""")

    def totals(node) -> tuple:
        metrics = node.get("/api/admin/metrics")["metrics"]
        return (metrics["requestsPerMinute"], metrics["errorRate"], metrics["activeUsers"],
                metrics["database"]["queries"])

    wait_until(lambda: all(totals(node) == (2100, 0.1, 4, 3) for node in cluster.nodes), "all reports are counted")


def test_a_job_is_done_once_whichever_nodes_are_asked(applications):
    for number, application in enumerate(applications):
        application.run("""
            for (let each = 0; each < 10; each++) await tribe.enqueue('greet', `${number}:${each}`)""", number=number)
    work = """
        const seen = []
        const counts = await tribe.processQueue('greet', payload => { seen.push(payload) }, { concurrency: 3 })
        return { seen, ...counts }"""
    begun = [(application, application.begin(work)) for application in applications]
    results = [application.finish(number) for application, number in begun]
    assert sum(result["done"] for result in results) == 30
    assert sorted(payload for result in results for payload in result["seen"]) == sorted(
        f"{number}:{each}" for number in range(3) for each in range(10))


def test_when_a_service_fails_all_processes_leave_it_alone(applications):
    is_called = """
        let isCalled = false
        await tribe.breaker('rates').call(() => { isCalled = true; throw new Error('down') }, 'old')
        return isCalled"""
    call = "return tribe.breaker('rates').call(() => 'new', 'old')"
    # No call succeeds before the breaker is open: successes would lower the failure rate.
    wait_until(lambda: sum(application.run(is_called) for application in applications) == 0, "the breaker is open")
    wait_until(lambda: [application.run(call) for application in applications] == ["new"] * 3, "it has closed", 30)
