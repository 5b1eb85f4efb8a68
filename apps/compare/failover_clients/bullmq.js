// A producer and a worker of BullMQ, and counters of ioredis. ../events.py describes what they record.
const path = require("path");
const { setTimeout: sleep } = require("timers/promises");
const { Queue, Worker } = require("bullmq");
const Redis = require("ioredis");
const { HOST, record, reporter, repeat, countUpwards } = require("./common");
const connection = require(path.resolve("ioredis_options.js"));

async function work(job) {
  record("BullMQ", "ran", job.id);
  await sleep(Number(process.env.JOB_MS ?? 200));
}

new Worker("jobs", work, { connection, concurrency: 5 }).on("error", reporter("BullMQ"));
const queue = new Queue("jobs", { connection }).on("error", reporter("BullMQ"));
repeat("BullMQ", async (number) => {
  const jobId = `${HOST}-${number}`;
  await queue.add("job", {}, { jobId });
  record("BullMQ", "acknowledged", jobId);
  return (await queue.getWaitingCount()) < Number(process.env.BACKLOG);
});
const redis = new Redis(connection).on("error", reporter("ioredis"));
countUpwards("ioredis", (key, value) => redis.getset(key, value));
