"""Django Channels: a background worker answers one channel, and then a group. Also the project's settings."""
import asyncio
import json
import os

from channels.consumer import AsyncConsumer
from channels.layers import get_channel_layer
from channels.routing import ChannelNameRouter

INSTALLED_APPS = ["channels"]
ASGI_APPLICATION = "with_channels.application"
CHANNEL_LAYERS = {
    "default": {"BACKEND": "channels_redis.core.RedisChannelLayer", "CONFIG": {"hosts": [os.environ["REDIS_URL"]]}},
}


class Sums(AsyncConsumer):
    async def add(self, message):
        await self.channel_layer.send(message["reply_to"], {"type": "sum", "value": sum(message["numbers"])})

    async def announce(self, message):
        await self.channel_layer.group_send("room", {"type": "sum", "value": sum(message["numbers"])})


application = ChannelNameRouter({"sums": Sums.as_asgi()})


async def produce():
    layer = get_channel_layer()
    members = [await layer.new_channel() for _ in range(3)]
    for member in members:
        await layer.group_add("room", member)
    await layer.send("sums", {"type": "add", "numbers": [2, 3], "reply_to": members[0]})
    answer = await layer.receive(members[0])
    await layer.send("sums", {"type": "announce", "numbers": [3, 4]})
    print(json.dumps({"sum": answer["value"], "group": [(await layer.receive(member))["value"] for member in members]}))
    await layer.flush()


if __name__ == "__main__":
    os.environ["DJANGO_SETTINGS_MODULE"] = "with_channels"
    asyncio.run(asyncio.wait_for(produce(), 30))
