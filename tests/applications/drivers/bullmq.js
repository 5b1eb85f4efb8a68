// BullMQ: 200 jobs on two workers; delay, priority, retry, deduplication, a flow, a scheduler, events and cleaning.
const assert = require("assert/strict");
const { FlowProducer, Queue, QueueEvents, Worker } = require("bullmq");
const { consumers, fail, producer, range, run, waitUntil } = require("./common");

const runs = new Map(); // by job id

async function work(job) {
  runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
  if (job.name === "flaky" && job.attemptsMade < 2) throw new Error("this attempt fails on purpose");
  if (job.name === "parent") return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  if (job.name === "delayed") {
    await job.updateProgress(50);
    await job.log("half");
    return Date.now();
  }
  return 2 * job.data.n;
}

run(async () => {
  const queue = new Queue("jobs", { connection: producer }).on("error", fail);
  const plain = await queue.addBulk(range(200).map((n) => ({ name: "plain", data: { n }, opts: { priority: n % 3 } })));
  const delayed = await queue.add("delayed", {}, { delay: 700, deduplication: { id: "once" } });
  assert.equal((await queue.add("delayed", {}, { deduplication: { id: "once" } })).id, delayed.id, "a duplicate is refused");

  const completed = new Set();
  new QueueEvents("jobs", { connection: consumers[0], lastEventId: "0" })
    .on("error", fail)
    .on("completed", (x) => completed.add(x.jobId));
  const workers = consumers.map((connection) =>
    new Worker("jobs", work, { connection, concurrency: 4, stalledInterval: 500 }).on("error", fail),
  );
  const flaky = await queue.add("flaky", { n: 4 }, { attempts: 3, backoff: { type: "fixed", delay: 100 } });
  const children = [1, 2, 3].map((n) => ({ name: "child", queueName: "jobs", data: { n } }));
  const flow = await new FlowProducer({ connection: producer })
    .on("error", fail)
    .add({ name: "parent", queueName: "jobs", children });
  await queue.upsertJobScheduler("tick", { every: 200, limit: 3 }, { data: { n: 0 } });

  const total = plain.length + 1 + 1 + 4 + 3; // also the delayed job, the flaky job, the flow and the scheduler's jobs
  await waitUntil(() => completed.size === total, "an event for each completed job");
  assert(
    plain.every((job) => runs.get(job.id) === 1),
    "each plain job runs once",
  );
  assert.equal(runs.get(flaky.id), 3);
  assert((await queue.getJob(delayed.id)).returnvalue >= delayed.timestamp + 700, "the delayed job waits");
  assert.equal((await queue.getJob(flow.job.id)).returnvalue, 12);
  assert.equal((await queue.getJobCounts()).completed, total);

  // The list of workers comes from CLIENT LIST, which covers one node.
  const dashboard = new Queue("jobs", { connection: consumers[0] }).on("error", fail);
  assert((await dashboard.getWorkers()).length >= 1, "a worker is listed at its node");
  await Promise.all(workers.map((worker) => worker.close()));
  assert.equal((await queue.clean(0, 50, "completed")).length, 50);
  await queue.obliterate({ force: true });
  assert.equal((await dashboard.getJobCounts()).completed, 0);
});
