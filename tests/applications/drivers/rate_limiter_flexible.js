// rate-limiter-flexible: 30 of 100 parallel requests are allowed; a window expires.
const assert = require("assert/strict");
const Redis = require("ioredis");
const { RateLimiterRedis } = require("rate-limiter-flexible");
const { consumers, producer, range, run, waitUntil } = require("./common");

const clients = [producer, ...consumers].map((node) => new Redis(node));
const limiters = (options) => clients.map((storeClient) => new RateLimiterRedis({ storeClient, ...options }));

// The library rejects its promise both for a refused request and for an error.
const allows = (limiter) =>
  limiter.consume("user").then(
    () => true,
    (reason) => (reason instanceof Error ? Promise.reject(reason) : false),
  );

run(async () => {
  const long = limiters({ keyPrefix: "long", points: 30, duration: 600 });
  const verdicts = await Promise.all(range(100).map((n) => allows(long[n % long.length])));
  assert.equal(verdicts.filter(Boolean).length, 30);
  assert.equal((await long[0].get("user")).consumedPoints, 100);

  const short = limiters({ keyPrefix: "short", points: 1, duration: 1 });
  assert(await allows(short[0]));
  await waitUntil(() => allows(short[1]), "the window expires");
});
