// Shared by the JavaScript drivers: the addresses of the nodes, and waiting.
const { setTimeout: sleep } = require("timers/promises");

const address = (port) => ({ host: "127.0.0.1", port: Number(port), password: process.env.PASSWORD });
exports.producer = address(process.env.PRODUCER_PORT);
exports.consumers = process.env.CONSUMER_PORTS.split(",").map(address);

exports.range = (count) => [...Array(count).keys()];

exports.waitUntil = async (holds, what) => {
  const deadline = Date.now() + 60000;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for this: ${what}`);
    await sleep(25);
  }
};

exports.fail = (error) => {
  console.error(error);
  process.exit(1);
};

// Exits explicitly, because open connections would keep the process running.
exports.run = (main) => main().then(() => process.exit(0), exports.fail);

exports.connectNodeRedis = ({ password, ...socket }) =>
  require("redis").createClient({ socket, password }).on("error", exports.fail).connect();
