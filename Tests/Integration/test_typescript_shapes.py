"""The recorded failures of real packages, at the breakers of a real node."""
from application import Application
from receiver import send
from servers import REPOSITORY, Tribe
from waiting import wait_until

SHAPES = REPOSITORY / "clients/typescript/test/shapes.js"
# The reports go to the node from the test, so that the client's short time limits cannot drop one on a busy machine.
COLLECT_REPORTS = """
    const { shapes } = await import(path)
    const { connect, shopNode } = await import(path.replace('shapes.js', 'scripted-node.js'))
    console.warn = () => {}
    return Promise.all(shapes.map(async ({ name, blame, call }) => {
      const node = shopNode()
      const { safeDatabaseCall, settled } = connect(node)
      for (let count = 0; count < 20; count++) await safeDatabaseCall(call, null)
      await settled()
      return [name, blame, node.requests.flatMap(({ body }) => body.reports ?? [])]
    }))"""


def test_only_the_failures_of_a_service_open_its_breaker():
    with Application() as application:
        rows = application.run(COLLECT_REPORTS, path=str(SHAPES))
    assert len(rows) == 104

    # Breakers open in the background. Outages go last, so the node has judged all other rows once theirs are open.
    rows.sort(key=lambda row: row[1] == "service")
    paths = {name: f"/v1/breakers/row{number}" for number, (name, _, _) in enumerate(rows)}
    outages = {name for name, blame, _ in rows if blame == "service"}
    with Tribe() as node:
        for name, _, reports in rows:
            assert len(reports) == 20, name
            assert send(node, "POST", f"{paths[name]}/report", {"reports": reports}).status == 200

        def opened():
            return {name for name, path in paths.items() if send(node, "GET", path).json()["state"] != "closed"}

        wait_until(lambda: opened() >= outages, "the breakers of all outages are open")
        assert opened() == outages
