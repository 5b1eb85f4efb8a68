// Bull: 200 jobs on two workers; a delay and a retry.
const assert = require("assert/strict");
const Queue = require("bull");
const { consumers, fail, producer, range, run, waitUntil } = require("./common");

const runs = [];

async function work(job) {
  runs.push(Date.now() < job.timestamp + job.opts.delay ? "early" : job.data.name);
  if (job.data.name === "flaky" && job.attemptsMade < 1) throw new Error("this attempt fails on purpose");
}

run(async () => {
  const [queue, ...workers] = [producer, ...consumers].map((redis) => new Queue("jobs", { redis }).on("error", fail));
  for (const worker of workers) worker.process(4, work);
  await queue.add({ name: "delayed" }, { delay: 700 });
  await queue.add({ name: "flaky" }, { attempts: 2 });
  await queue.addBulk(range(200).map((name) => ({ data: { name } })));
  await waitUntil(async () => (await queue.getCompletedCount()) === 202, "all jobs complete");
  assert.deepEqual(runs.sort(), [...range(200), "delayed", "flaky", "flaky"].sort());
});
