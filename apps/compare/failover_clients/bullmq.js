// A producer and a worker of BullMQ. ../events.py describes what they record.
const fs = require("fs");
const path = require("path");
const { setTimeout: sleep } = require("timers/promises");
const { Queue, Worker } = require("bullmq");
const connection = require(path.resolve("ioredis_options.js"));

const record = (kind, id) =>
  fs.appendFileSync("events", `BullMQ ${kind} ${id} ${process.env.CLIENT_HOST} ${Number(process.hrtime.bigint()) / 1e9}\n`);
const report = (error) => console.error(new Date(), "BullMQ:", error.message);

async function produce() {
  const queue = new Queue("jobs", { connection }).on("error", report);
  for (let number = 0; !fs.existsSync("stop"); ++number) {
    const jobId = `${process.env.CLIENT_HOST}-${number}`;
    try {
      await queue.add("job", {}, { jobId });
      record("acknowledged", jobId);
      if ((await queue.getWaitingCount()) < Number(process.env.BACKLOG)) continue;
    } catch (error) {
      report(error);
    }
    await sleep(100);
  }
}

async function work(job) {
  record("ran", job.id);
  await sleep(Number(process.env.JOB_MS ?? 200));
}

new Worker("jobs", work, { connection, concurrency: 5 }).on("error", report);
produce();
