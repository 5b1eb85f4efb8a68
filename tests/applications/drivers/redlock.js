// Redlock: extension and expiry; three clients increment a counter with GET and SET, under a lock on two resources.
const assert = require("assert/strict");
const Redis = require("ioredis");
const Redlock = require("redlock");
const { consumers, fail, producer, run } = require("./common");

const clients = [producer, ...consumers].map((node) => new Redis(node));
const locker = (client, retryCount) =>
  new Redlock([client], { retryCount, retryDelay: 5, retryJitter: 5 }).on("clientError", fail);
const forever = -1;

async function count(client) {
  for (let i = 0; i < 30; ++i) {
    const lock = await locker(client, forever).lock(["left", "right"], 60000);
    await client.set("counter", Number(await client.get("counter")) + 1);
    await lock.unlock();
  }
}

run(async () => {
  const held = await locker(clients[0], 0).lock("door", 60000);
  await assert.rejects(locker(clients[1], 0).lock("door", 60000), Redlock.LockError);
  await locker(clients[0], forever).extend(held, 1000);
  assert((await clients[1].pttl("door")) <= 1000, "an extension replaces the lifetime");
  await locker(clients[1], forever).lock("door", 60000);

  await Promise.all(clients.map(count));
  assert.equal(await clients[0].get("counter"), "90");
});
