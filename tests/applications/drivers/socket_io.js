// Socket.IO: 200 broadcasts reach the clients of two other servers in order; a request to all servers.
const assert = require("assert/strict");
const { once } = require("events");
const http = require("http");
const { createAdapter } = require("@socket.io/redis-adapter");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");
const { connectNodeRedis, consumers, producer, range, run, waitUntil } = require("./common");

// Starts a server with one client. Returns the server and the list of what its client receives.
async function startServer(node) {
  const web = http.createServer(),
    subscriber = await connectNodeRedis(node);
  const server = new Server(web, { adapter: createAdapter(await connectNodeRedis(node), subscriber) });
  server.on("connection", (socket) => socket.join("room"));
  await subscriber.ping(); // The reply follows the confirmations of the adapter's subscriptions.
  await once(web.listen(0, "127.0.0.1"), "listening");
  const received = [];
  await once(
    io(`http://127.0.0.1:${web.address().port}`, { transports: ["websocket"] }).on("number", (n) => received.push(n)),
    "connect",
  );
  return { server, received };
}

run(async () => {
  const [sender, ...receivers] = await Promise.all([producer, ...consumers].map(startServer));
  for (const n of range(200)) sender.server.to("room").emit("number", n);
  for (const { received } of receivers) {
    await waitUntil(() => received.length >= 200, "200 broadcasts");
    assert.deepEqual(received, range(200));
  }
  // The adapter waits for as many answers as PUBSUB NUMSUB reports, so that number must cover the whole cluster.
  await waitUntil(async () => (await sender.server.fetchSockets()).length === 3, "the sockets of all servers");
});
