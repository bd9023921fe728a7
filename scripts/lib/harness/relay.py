"""A long way to a port on this machine."""
import asyncio
import threading
from urllib.parse import urlsplit

from slow_link import carry


class Relay:
    """Passes bytes on `delay` seconds late, in each direction. A new connection first costs a round trip.

    With another `host`, it listens there on the same port."""

    def __init__(self, url: str, delay: float, host: str | None = None):
        self.port, self.delay = urlsplit(url if "//" in url else f"//{url}").port, delay
        self.loop = asyncio.new_event_loop()
        address = (host, self.port) if host else ("127.0.0.1", 0)
        self.server = self.loop.run_until_complete(asyncio.start_server(self.serve, *address))
        self.url = f"http://{address[0]}:{self.server.sockets[0].getsockname()[1]}"
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    async def serve(self, near_reader: asyncio.StreamReader, near_writer: asyncio.StreamWriter) -> None:
        try:
            await asyncio.sleep(2 * self.delay)
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.port)
            await asyncio.gather(carry(near_reader, far_writer, self.delay), carry(far_reader, near_writer, self.delay))
        except (OSError, asyncio.CancelledError):
            near_writer.close()

    async def hang_up(self) -> None:
        self.server.close()
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def close(self) -> None:
        asyncio.run_coroutine_threadsafe(self.hang_up(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
