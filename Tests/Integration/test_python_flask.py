"""tribe_sdk.flask"""
import flask
import pytest
import tribe_sdk as tribe
import tribe_sdk.flask
from django.core.exceptions import PermissionDenied
from python_client import *
from python_frameworks import counted_routes, reported_errors
from tribe_sdk import testing, track
from tribe_sdk._failures import blame_of
from werkzeug.exceptions import BadGateway, BadRequest, NotFound


def create_app():
    app = flask.Flask("shop")
    tribe_sdk.flask.install(app)
    tours = flask.Blueprint("tours", "tours", url_prefix="/shops/<shop>")
    tours.add_url_rule("/tours/<int:id>", "show", lambda shop, id: "")
    app.register_blueprint(tours)
    app.add_url_rule("/broken/<int:id>", "fail", lambda id: {}[id])
    app.add_url_rule("/refused", "refuse", lambda: flask.abort(403))
    return app


def test_a_node_gets_patterns_one_series_for_unknown_paths_and_errors(dev):
    app = create_app()
    tribe_sdk.flask.install(app)
    unknown = [f"/unknown/{number}" for number in range(1000)]
    paths = ["/shops/a/tours/1", "/shops/b/tours/2", "/broken/1", "/refused", *unknown]
    assert [app.test_client().get(path).status_code for path in paths] == [200, 200, 500, 403] + [404] * 1000

    assert counted_routes(dev) == {
        "/shops/<shop>/tours/<int:id>": (2, 0), "/broken/<int:id>": (1, 1), "/refused": (1, 0), "unmatched": (1000, 0)}
    assert reported_errors(dev) == {("KeyError", "/broken/<int:id>"): 1}


def test_an_exception_that_is_left_to_the_server_counts_as_500(monkeypatch):
    counted = []
    monkeypatch.setattr(track, "request", lambda route, status, _, method: counted.append((method, route, status)))
    app = create_app()
    app.debug = True
    with pytest.raises(KeyError):
        app.test_client().get("/broken/1")
    with app.test_request_context("/refused"):
        pass
    assert counted == [("GET", "/broken/<int:id>", 500)]


def test_each_run_has_a_new_context_of_the_last_application():
    # The fixture fresh_client has removed the hook that the import registered.
    tribe.around_job(tribe_sdk.flask._push_app_context)
    create_app()
    app = create_app()
    endings = []
    app.teardown_appcontext(endings.append)

    @tribe.job
    def blocking():
        assert flask.current_app._get_current_object() is app
        flask.g.user = "ada"

    @tribe.job
    async def awaiting():
        raise KeyError(flask.g.get("user"))

    testing.run(blocking.prepare())
    with pytest.raises(KeyError, match="None") as failure:
        testing.run(awaiting.prepare())
    assert endings == [None, failure.value]
    assert not flask.has_app_context()


def caused_by(cause):
    error = RuntimeError()
    error.__cause__ = cause
    return error


@pytest.mark.parametrize("error, blame", [
    (NotFound(), "request"), (type("NoTour", (NotFound,), {})(), "request"), (caused_by(NotFound()), "request"),
    (BadRequest(), "application"), (BadGateway(), "service"), (PermissionDenied(), "request"),
])
def test_a_frameworks_refusal_is_no_outage(error, blame):
    assert blame_of(error) == blame


def test_an_error_in_a_stream_is_reported_and_every_stream_is_closed(monkeypatch):
    errors = []
    closed = []
    monkeypatch.setattr(track, "error", lambda error, route: errors.append((type(error), route)))
    app = create_app()

    @app.get("/export/<int:id>")
    def export(id):
        try:
            yield "head"
            raise KeyError(id)
        finally:
            closed.append(id)

    app.test_client().get("/export/1").close()
    assert (errors, closed) == ([], [1])
    with pytest.raises(KeyError):
        app.test_client().get("/export/2").get_data()
    assert errors == [(KeyError, "/export/<int:id>")]
