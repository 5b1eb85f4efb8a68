// Counters of node-redis, and a client of Redlock. ../events.py describes what they record.
const path = require("path");
const Redis = require("ioredis");
const Redlock = require("redlock");
const { HOST, now, record, reporter, repeat, countUpwards } = require("./common");

const client = require(path.resolve("node_redis_client.js"));
client.connect().then(() => countUpwards("node-redis", (key, value) => client.getSet(key, value)));

const redis = new Redis(require(path.resolve("ioredis_options.js"))).on("error", reporter("Redlock"));
const redlock = new Redlock([redis], { retryCount: 0 });
repeat("Redlock", async (number) => {
  const [name, requestTime] = [Math.floor(30 * Math.random()), now()];
  const lock = await redlock.lock(`redlock:${name}`, 1000 * process.env.LOCK_SECONDS).catch(() => null);
  if (lock) record("Redlock", "acquired", `${HOST}-${name}`, requestTime);
  if (redis.status === "ready") record("Redlock", "acknowledged", `${HOST}-${number}`);
});
