// Increments a key through Sentinel, and prints each result. The argument has the settings from sentinel_test.py.
const Redis = require("ioredis");

const { sentinels, user, password, certificate, has_sentinel_port: hasSentinelPort } = JSON.parse(process.argv[2]);
const tls = certificate && { ca: require("fs").readFileSync(certificate) };
const client = new Redis({
  name: "mymaster",
  sentinels: sentinels.map(([host, port]) => ({ host, port })),
  failoverDetector: true,
  sentinelCommandTimeout: 500,
  connectTimeout: 500,
  disconnectTimeout: 100,
  username: user,
  password,
  ...(hasSentinelPort ? {} : { sentinelUsername: user, sentinelPassword: password }),
  tls,
  sentinelTLS: tls,
  enableTLSForSentinelMode: Boolean(tls),
});
client.on("error", () => {});

(async () => {
  for (;;) {
    await client.incr("ioredis").then(console.log, () => {});
    await new Promise((resume) => setTimeout(resume, 10));
  }
})();
