// Shared by the JavaScript clients of ../jobs.
const { setTimeout: sleep } = require("timers/promises");

exports.connection = { host: "127.0.0.1", port: Number(process.env.PORT) };
exports.concurrency = Number(process.env.CONCURRENCY);

exports.fail = (error) => {
  console.error(error);
  process.exit(1);
};

// Prints by how much count() grows in a second, after a warm-up.
exports.printRate = async (count) => {
  await sleep(1000);
  const before = count(),
    start = performance.now();
  await sleep(1000 * process.env.DURATION);
  console.log(((count() - before) / (performance.now() - start)) * 1000);
};
