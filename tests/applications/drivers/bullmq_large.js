// BullMQ with large queues: bulk calls, flows, each way to clean up, and calls above the limits.
const assert = require("assert/strict");
const { once } = require("events");
const { FlowProducer, Queue, Worker } = require("bullmq");
const { consumers, fail, producer, range, run, waitUntil } = require("./common");
const { BULK, HISTORY, expectJobs, fill, isPerformed, refuseAndRepeat, step } = require("./large_queue");

const queue = new Queue("jobs", { connection: producer }).on("error", fail);
const flows = new FlowProducer({ connection: producer }).on("error", fail);
const jobs = (count) => range(count).map((n) => ({ name: "new", queueName: "jobs", data: { n } }));
const addFlow = (count) => flows.add({ name: "parent", queueName: "parents", opts: { jobId: "parent" }, children: jobs(count) });
const startWorker = (name, work, options) => new Worker(name, work, { connection: consumers[0], ...options }).on("error", fail);

run(async () => {
  await step("addBulk", async () => {
    await queue.addBulk(jobs(BULK));
    await expectJobs("wait", BULK);
  });
  await step("a parent runs with all its children", async () => {
    await addFlow(2000);
    const children = startWorker("jobs", async () => 1, { concurrency: 50 });
    const parents = startWorker("parents", async (job) => Object.keys(await job.getChildrenValues()).length);
    assert.equal((await once(parents, "completed"))[1], 2000);
    await Promise.all([children.close(), parents.close()]);
  });
  await step("a large flow", async () => {
    await refuseAndRepeat(() => addFlow(BULK));
    await expectJobs("wait", BULK);
  });
  for (const count of [20000, HISTORY]) {
    await step(`drain of ${count}`, async () => {
      await fill("wait", count);
      await refuseAndRepeat(() => queue.drain());
      await expectJobs("wait", 0);
    });
    await step(`removeOnComplete of ${count}`, async () => {
      await fill("completed", count);
      let runs = 0,
        completed = 0;
      const worker = startWorker("jobs", async () => ++runs, { removeOnComplete: { count: 1000 } }).on(
        "completed",
        () => ++completed,
      );
      await queue.addBulk(jobs(5));
      await waitUntil(() => completed === 5, "five jobs complete");
      await worker.close();
      assert.equal(runs, 5);
      await expectJobs("completed", 1000);
    });
  }
  await step("clean", async () => {
    await fill("completed", HISTORY);
    assert.equal((await queue.clean(0, 0, "completed")).length, HISTORY);
    await expectJobs("completed", 0);
  });
  await step("retryJobs and obliterate", async () => {
    await fill("failed", HISTORY);
    await queue.retryJobs();
    await expectJobs("wait", HISTORY);
    await queue.obliterate();
    await expectJobs("wait", 0);
  });
  await step("a larger flow", async () => expectJobs("wait", (await isPerformed(() => addFlow(5 * BULK))) ? 5 * BULK : 0));
  await step("a larger drain", async () => {
    await fill("wait", 4 * HISTORY);
    await expectJobs("wait", (await isPerformed(() => queue.drain())) ? 0 : 4 * HISTORY);
  });
});
