// Bull with large queues: addBulk, each way to clean up, and a call above the limits.
const { once } = require("events");
const Queue = require("bull");
const { consumers, fail, producer, range, run } = require("./common");
const { BULK, HISTORY, expectJobs, fill, isPerformed, refuseAndRepeat, step } = require("./large_queue");

const queue = new Queue("jobs", { redis: producer }).on("error", fail);
const addBulk = (count) => queue.addBulk(range(count).map((n) => ({ data: { n } })));

run(async () => {
  for (const count of [5000, BULK])
    await step(`addBulk of ${count}`, async () => {
      await refuseAndRepeat(() => addBulk(count));
      await expectJobs("wait", count);
    });
  for (const [call, state, ...args] of [
    ["empty", "wait"],
    ["clean", "completed", 0],
    ["obliterate", "failed"],
  ])
    await step(call, async () => {
      await fill(state, HISTORY);
      await queue[call](...args);
      await expectJobs(state, 0);
    });
  await step("a larger addBulk", async () => expectJobs("wait", (await isPerformed(() => addBulk(5 * BULK))) ? 5 * BULK : 0));
  await step("removeOnComplete", async () => {
    await fill("completed", HISTORY);
    await queue.add({}, { removeOnComplete: 1000 });
    const worker = new Queue("jobs", { redis: consumers[0] }).on("error", fail);
    worker.process(async () => {});
    await once(worker, "completed");
    await expectJobs("completed", 1000);
  });
});
