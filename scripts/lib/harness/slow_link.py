"""Takes connections that nftables has redirected, and passes on what they carry after a while: a long link.

    slow_link.py PORT MILLISECONDS

The way back takes as long. Its own connections have a mark, by which they are not redirected again. Ends by SIGTERM.
"""
import asyncio
import socket
import struct
import sys

MARK = 7
# linux/netfilter_ipv4.h
SO_ORIGINAL_DST = 80
PIECE = 1 << 16
# Pieces of one direction that are on their way: a sender that is faster has to wait.
PIECES_MAX = 256


def destination(connection: socket.socket) -> tuple[str, int]:
    port, address = struct.unpack("!2xH4s8x", connection.getsockopt(socket.SOL_IP, SO_ORIGINAL_DST, 16))
    return socket.inet_ntoa(address), port


async def connect(address: tuple[str, int]) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    connection = socket.socket()
    connection.setblocking(False)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, MARK)
    await asyncio.get_running_loop().sock_connect(connection, address)
    return await asyncio.open_connection(sock=connection)


async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay: float):
    """An empty piece is the end."""
    clock = asyncio.get_running_loop().time
    line: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(PIECES_MAX)

    async def take():
        piece = b"first"
        while piece:
            try:
                piece = await reader.read(PIECE)
            except OSError:
                piece = b""
            await line.put((clock() + delay, piece))

    taking = asyncio.create_task(take())
    try:
        while True:
            due, piece = await line.get()
            await asyncio.sleep(due - clock())
            if not piece:
                return
            writer.write(piece)
            await writer.drain()
    except OSError:
        pass
    finally:
        taking.cancel()
        writer.close()


async def serve(port: int, delay: float):
    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter):
        try:
            there = await connect(destination(writer.get_extra_info("socket")))
        except OSError:
            return writer.close()
        await asyncio.gather(carry(reader, there[1], delay), carry(there[0], writer, delay))

    async with await asyncio.start_server(accept, port=port) as server:
        print("ready", flush=True)
        await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(int(sys.argv[1]), float(sys.argv[2]) / 1_000))
