// Each job enqueues its successor, so one job costs an enqueue, a fetch and a completion.
const { Queue, Worker } = require("bullmq");
const { concurrency, connection, fail, printRate } = require("./common");

const queue = new Queue("jobs", { connection }).on("error", fail);
const enqueue = async () => {
  await queue.add("job", {}, { removeOnComplete: true });
};
let completed = 0;
new Worker("jobs", enqueue, { connection, concurrency })
  .on("completed", () => ++completed)
  .on("failed", (_, error) => fail(error))
  .on("error", fail);
Promise.all(Array.from({ length: concurrency }, enqueue)).then(() => printRate(() => completed));
