// Shared by the drivers with large queues of Bull and BullMQ, which have the same names for their keys.
const assert = require("assert/strict");
const Redis = require("ioredis");
const { producer, range } = require("./common");

const redis = (exports.redis = new Redis(producer));
const operator = new Redis({ ...producer, username: "operator", lazyConnect: true });
const BULK = (exports.BULK = 10000);
exports.HISTORY = 100000;

// Runs one call on an empty store. The name shows in the output of a failure.
exports.step = async (name, body) => {
  console.log(name);
  await redis.flushall();
  await body();
};

// Writes jobs of the queue "jobs" directly, which is much faster than adding and running them.
exports.fill = async (state, count) => {
  const add = state === "wait" ? "'lpush', KEYS[1]" : "'zadd', KEYS[1], 1e12 + i";
  for (const part of range(count / BULK))
    await redis.eval(
      `for i = ARGV[1] + 1, ARGV[1] + ${BULK} do
      redis.call('hset', 'bull:jobs:old' .. i, 'name', 'old', 'data', '{}', 'opts', '{}', 'timestamp', 1e12 + i, 'finishedOn', 1e12 + i)
      redis.call(${add}, 'old' .. i)
    end`,
      1,
      `bull:jobs:${state}`,
      part * BULK,
    );
};

// Checks the number of jobs in a state, and that no other jobs have left their keys.
exports.expectJobs = async (state, count) => {
  assert.equal(await redis[state === "wait" ? "llen" : "zcard"](`bull:jobs:${state}`), count);
  const otherKeys = (await redis.dbsize()) - count;
  assert(otherKeys >= 0 && otherKeys < 20, `${otherKeys} keys in addition to ${count} jobs`);
};

// Returns true if the call succeeds, or false if it changes nothing and names the setting to raise.
const isPerformed = (exports.isPerformed = async (call) => {
  const state = () => Promise.all([redis.dbsize(), redis.llen("bull:jobs:wait"), redis.get("bull:jobs:id")]);
  const before = await state();
  try {
    await call();
    return true;
  } catch (error) {
    assert.match(error.message, /nothing was changed/);
    assert.match(error.message, /synod-script-limit|synod-script-memory|command-limit/);
    assert.deepEqual(await state(), before);
    return false;
  }
});

// Checks that a low limit refuses the call, and then repeats it with the default. Redis has no such limit.
exports.refuseAndRepeat = async (call) => {
  if (process.env.LOW_WORK_LIMIT) {
    const usual = Object.values(await operator.config("GET", "synod-script-limit")).at(-1);
    await operator.config("SET", "synod-script-limit", process.env.LOW_WORK_LIMIT);
    assert(
      !(await isPerformed(call).finally(() => operator.config("SET", "synod-script-limit", usual))),
      "a low limit refuses the call",
    );
  }
  await call();
};
