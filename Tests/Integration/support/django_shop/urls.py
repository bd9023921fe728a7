import asyncio

from django.http import Http404, HttpResponse, StreamingHttpResponse
from django.urls import include, path, re_path


def show(request, **_):
    return HttpResponse()


def fail(request, id):
    raise KeyError(id)


async def fail_async(request):
    raise ZeroDivisionError


def miss(request):
    raise Http404


def stream(request):
    return StreamingHttpResponse(iter(lambda: b"more", None))


async def hang(request):
    request.scope["has_arrived"].set()
    await asyncio.Event().wait()


urlpatterns = [
    path("", show),
    path("shops/<shop>/", include([path("tours/<int:id>", show)])),
    re_path(r"^years/(?P<year>[0-9]+)$", show),
    path("broken/<int:id>", fail),
    path("broken-async", fail_async),
    path("missing", miss),
    path("stream", stream),
    path("hang", hang),
]
