"""One cached page, for gunicorn and for uvicorn. Each load adds a line to the file that NOTES names."""
import asyncio
import os
import threading

import tribe_sdk as tribe
from python_handlers import note

# With --preload, the workers are forked from a process that has a connection and a background thread.
tribe.get("warm")
tribe.track.count("imports")


def load_page() -> str:
    note("load")
    threading.Event().wait(1)
    return f"loaded by {os.getpid()}"


@tribe.cached("page:{path}", ttl="1h")
def find_page(path: str) -> str:
    return load_page()


@tribe.cached("page:{path}", ttl="1h")
async def find_page_async(path: str) -> str:
    return await asyncio.to_thread(load_page)


def wsgi(environ, start_response):
    page = find_page(environ["PATH_INFO"])
    tribe.track.count("pages", server="gunicorn")
    start_response("200 OK", [("Content-Length", str(len(page)))])
    return [page.encode()]


async def asgi(scope, receive, send):
    page = await find_page_async(scope["path"])
    tribe.track.count("pages", server="uvicorn")
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"%d" % len(page))]})
    await send({"type": "http.response.body", "body": page.encode()})


note("imported")
