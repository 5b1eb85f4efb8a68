const { once } = require("events");
const path = require("path");
const { Queue, Worker } = require("bullmq");
const Redis = require("ioredis");
const Redlock = require("redlock");
const connection = require(path.resolve("ioredis_options.js"));

const queue = new Queue("jobs", { connection }).on("error", console.error);
const worker = new Worker("jobs", async (job) => job.data, { connection }).on("error", console.error);
const redlock = new Redlock([new Redis(connection).on("error", console.error)]);

require("./common").serve(async (word) => {
  await (await redlock.lock("redlock", 1000)).unlock();
  const [[job]] = await Promise.all([once(worker, "completed"), queue.add("echo", word)]);
  return job.data === word && word;
});
