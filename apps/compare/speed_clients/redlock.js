// Acquires and releases locks that no other client wants. One acquisition with its release counts once.
const Redis = require("ioredis");
const Redlock = require("redlock");
const { concurrency, connection, fail, printRate } = require("./common");

const redlock = new Redlock([new Redis(connection)], { retryCount: 0 }).on("clientError", fail);
let released = 0;

async function repeat(name) {
  for (; ; ++released) await (await redlock.lock(name, 30000)).unlock();
}

for (let i = 0; i < concurrency; ++i) repeat(`lock:${i}`);
printRate(() => released);
