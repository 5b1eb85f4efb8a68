"""Django Channels: 50 messages to a group reach its members on two other servers in order."""

import asyncio

from channels_redis.core import RedisChannelLayer
from common import CONSUMERS, PATIENCE, PRODUCER, check_equal


async def send(layer):
    for n in range(50):
        await layer.group_send("room", {"type": "number", "n": n})


async def receive(layer, channel):
    check_equal([(await layer.receive(channel))["n"] for _ in range(50)], list(range(50)))


async def main():
    sender, receivers = RedisChannelLayer(hosts=[PRODUCER]), []
    for url in CONSUMERS:
        layer = RedisChannelLayer(hosts=[url])
        channel = await layer.new_channel()
        await layer.group_add("room", channel)
        receivers.append(receive(layer, channel))
    await asyncio.wait_for(asyncio.gather(*receivers, send(sender)), PATIENCE)
    await sender.flush()


asyncio.run(main())
