require("@valkey/valkey-glide").Logger.init("off"); // Its log would go to the standard output.
const connect = require(require("path").resolve("glide_client.js"));

// Connects until the client uses the node that the test will kill.
async function connectToMaster() {
  const client = await connect();
  const [, port] = await client.customCommand(["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"]);
  if ((await client.info(["server"])).includes(`tcp_port:${port}\r`)) return client;
  client.close();
  return connectToMaster();
}

let connected = connectToMaster();

require("./common").serve(async (word) => {
  let client;
  try {
    client = await (connected ??= connect());
    await client.set("glide", word);
    return await client.get("glide");
  } catch (error) {
    client?.close();
    connected = null;
    throw error;
  }
});
