const client = require(require("path").resolve("node_redis_client.js"));
const connected = client.connect();

require("./common").serve(async (word) => {
  await connected;
  await client.set("node-redis", word);
  return client.get("node-redis");
});
