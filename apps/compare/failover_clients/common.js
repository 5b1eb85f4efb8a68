// The workloads that several libraries share. ../events.py describes what they record.
const fs = require("fs");
const { setTimeout: sleep } = require("timers/promises");

const HOST = process.env.CLIENT_HOST;
const now = () => Number(process.hrtime.bigint()) / 1e9;
const record = (workload, kind, id, ...times) =>
  fs.appendFileSync("events", [workload, kind, id, HOST, now(), ...times].join(" ") + "\n");
const reporter = (workload) => (error) => console.error(new Date(), workload + ":", error.message);

// Calls the operation with rising numbers until the producers must stop. An operation that returns true is repeated at once.
async function repeat(workload, operation) {
  for (let number = 0; !fs.existsSync("stop"); ++number) {
    const hurries = await operation(number).catch(reporter(workload));
    if (!hurries) await sleep(100);
  }
}

// Counts upwards in four keys, which share one connection. Each write returns the previous value.
function countUpwards(workload, getSet) {
  for (const index of [0, 1, 2, 3]) {
    const key = `${workload}:${HOST}:${index}`;
    let acknowledged = -1;
    repeat(workload, async (number) => {
      const previous = Number((await getSet(key, String(number))) ?? -1);
      if (previous < acknowledged) record(workload, "undone", `${HOST}-${acknowledged}`);
      acknowledged = number;
      record(workload, "acknowledged", `${HOST}-${number}.${index}`);
    });
  }
}

module.exports = { HOST, now, record, reporter, repeat, countUpwards };
