"""tribe_sdk.asgi, with FastAPI and Starlette."""
import asyncio
import contextlib

import httpx
import pytest
import tribe_sdk as tribe
from fastapi import APIRouter, BackgroundTasks, FastAPI, HTTPException, Request
from python_client import *
from python_client import reply
from python_frameworks import counted_routes, reported_errors
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect
from starlette.responses import Response, StreamingResponse
from starlette.routing import Host, Mount, Route, Router
from tribe_sdk import track
from tribe_sdk.asgi import Metrics


async def show(request: Request):
    return Response()


async def fail(request: Request):
    raise KeyError("tour")


async def refuse(request: Request):
    raise HTTPException(403)


def fastapi_shop():
    tours = APIRouter(prefix="/tours")
    for path in ("", "/", "/{id}", "/{id:int}/files/{file:path}"):
        tours.get(path)(show)
    shops = APIRouter()
    shops.include_router(tours, prefix="/{shop}")
    admin = FastAPI()
    admin.get("/users/{id}")(show)

    app = FastAPI()
    app.add_middleware(Metrics)
    app.get("/")(show)
    app.get("/broken/{id}")(fail)
    app.get("/refused")(refuse)
    app.include_router(shops, prefix="/shops")
    app.include_router(tours, prefix="/v{version}")
    admin.mount("/branches/{tenant}", Response())
    app.mount("/admin/{tenant}", admin)
    app.mount("/teams/{id}", admin)
    app.mount("/static", Response())
    app.host("other.example.com", Router())
    return app


def starlette_shop():
    app = Starlette(routes=[
        Route("/tours/{id:int}", show),
        Mount("/shops/{shop}", routes=[Route("/{page:path}", show)]),
        Mount("/years/{year:int}", routes=[Route("/tours", show)]),
        Mount("/static", Response()),
        Host("other.example.com", Router()),
    ])
    app.add_middleware(Metrics)
    return app


def visit(app, *urls):
    async def get_all():
        transport = httpx.ASGITransport(app, raise_app_exceptions=False)
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as visitor:
            return [(await visitor.get(url)).status_code for url in urls]

    return asyncio.run(get_all())


@pytest.fixture
def counted(monkeypatch):
    """The route and status of each request that is counted."""
    requests = []
    monkeypatch.setattr(track, "request", lambda route, status, *_: requests.append((route, status)))
    return requests


def test_a_node_gets_patterns_one_series_for_unknown_paths_and_errors(dev):
    unknown = [f"/unknown/{number}" for number in range(1000)]
    statuses = visit(fastapi_shop(), "/shops/a/tours/1", "/shops/b/tours/2", "/broken/1", "/refused", *unknown)
    assert statuses == [200, 200, 500, 403] + [404] * 1000
    assert counted_routes(dev) == {
        "/shops/{shop}/tours/{id}": (2, 0), "/broken/{id}": (1, 1), "/refused": (1, 0), "unmatched": (1000, 0)}
    assert reported_errors(dev) == {("KeyError", "/broken/{id}"): 1}


@pytest.mark.parametrize(("shop", "url", "route"), [
    (fastapi_shop, "/", "/"),
    (fastapi_shop, "/docs", "/docs"),
    (fastapi_shop, "/shops/a/tours", "/shops/{shop}/tours"),
    (fastapi_shop, "/shops/a/tours/", "/shops/{shop}/tours/"),
    (fastapi_shop, "/shops/shops/tours/shops", "/shops/{shop}/tours/{id}"),
    (fastapi_shop, "/shops/a%20b/tours/007/files/1/files/a", "/shops/{shop}/tours/{id}/files/{file}"),
    (fastapi_shop, "/shops/a/tours/1/files/" + "deep/" * 100, "/shops/{shop}/tours/{id}/files/{file}"),
    (fastapi_shop, "/v2/tours/1", "/*/tours/{id}"),
    (fastapi_shop, "/admin/a/users/1", "/admin/{tenant}/users/{id}"),
    (fastapi_shop, "/admin/a/unknown", "/admin/{tenant}/{path}"),
    (fastapi_shop, "/teams/a/users/1", "/*/users/{id}"),
    (fastapi_shop, "/admin/a/branches/b/c", "/*/{path}"),
    (fastapi_shop, "/static/a/b.css", "/static/{path}"),
    (fastapi_shop, "http://other.example.com/unknown", "unmatched"),
    (starlette_shop, "/tours/007", "/tours/{id}"),
    (starlette_shop, "/shops/a/a/a", "/shops/{shop}/{page}"),
    (starlette_shop, "/years/2031/tours", "/years/{year}/tours"),
    (starlette_shop, "/years/02031/tours", "/*/tours"),
    (starlette_shop, "/years/2031/unknown", "/years/{year}/{path}"),
    (starlette_shop, "/static/a/b.css", "/static/{path}"),
    (starlette_shop, "/unknown", "unmatched"),
    (starlette_shop, "http://other.example.com/unknown", "unmatched"),
], ids=lambda value: getattr(value, "__name__", None) or value[:40])
def test_a_route_has_its_prefixes_and_none_of_the_visitors_text(counted, shop, url, route):
    (status,) = visit(shop(), url)
    assert counted == [(route, status)]


def test_a_request_is_counted_at_the_head_of_its_response(counted, monkeypatch):
    errors = []
    monkeypatch.setattr(track, "error", lambda error, route: errors.append((type(error), route)))
    app = FastAPI()
    app.add_middleware(Metrics)

    def parts():
        assert counted == [("/stream", 200)]
        yield "part"

    @app.get("/stream")
    def stream(background: BackgroundTasks):
        background.add_task(fail, None)
        return StreamingResponse(parts())

    assert visit(app, "/stream") == [200]
    assert errors == [(KeyError, "/stream")]
    assert counted == [("/stream", 200)]


@pytest.mark.parametrize(("path", "seconds", "status"), [("/upload", 6, 499), ("/hang", 0, 499), ("/hang", 6, 504)])
def test_a_visitor_who_leaves_is_no_error_unless_the_request_has_hung(counted, skip_time, path, seconds, status):
    app = FastAPI()
    app.add_middleware(Metrics)

    @app.post("/upload")
    async def upload(request: Request):
        await request.body()

    @app.post("/hang")
    async def hang():
        skip_time(seconds)
        asyncio.current_task().cancel()
        await asyncio.Event().wait()

    async def disconnect():
        skip_time(seconds)
        return {"type": "http.disconnect"}

    async def ignore(message):
        pass

    scope = {"type": "http", "method": "POST", "path": path, "headers": [], "query_string": b""}
    with contextlib.suppress(asyncio.CancelledError, ClientDisconnect):
        asyncio.run(app(scope, disconnect, ignore))
    assert counted == [(path, status)]


async def live_through(app, note):
    """Starts and ends the lifespan as a server does, and calls `note` with the type of each answer."""
    messages = iter(["lifespan.startup", "lifespan.shutdown"])

    async def receive():
        return {"type": next(messages)}

    async def send(message):
        await asyncio.to_thread(note, message["type"])

    await app({"type": "lifespan", "state": {}}, receive, send)


def test_pending_metrics_are_sent_before_the_lifespan_ends(scripted):
    node = scripted(reply(200, {}))
    reported = []

    def note(type):
        if type == "lifespan.startup.complete":
            track.count("first")
            tribe.flush()
            track.count("last")
        else:
            reported.extend(event["name"] for request in node.requests for event in request.json()["events"])

    asyncio.run(live_through(fastapi_shop(), note))
    assert reported == ["first", "last"]


@pytest.mark.parametrize(("answer", "status"), [(lambda *_: Response(status_code=400), 400), (lambda *_: 1 / 0, 500)])
def test_a_handler_for_all_exceptions_decides_the_status(counted, answer, status):
    app = fastapi_shop()
    app.add_exception_handler(Exception, answer)
    asyncio.run(live_through(app, lambda _: None))
    assert visit(app, "/broken/1", "/") == [status, 200]
    assert counted == [("/broken/{id}", status), ("/", 200)]
