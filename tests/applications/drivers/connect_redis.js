// connect-redis: two Express servers share a session; listing and clearing sessions.
const assert = require("assert/strict");
const { once } = require("events");
// The package exports only for `import`, which ignores NODE_PATH.
const { RedisStore } = require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);
const express = require("express");
const session = require("express-session");
const { connectNodeRedis, consumers, producer, run } = require("./common");

async function startServer(node) {
  const store = new RedisStore({ client: await connectNodeRedis(node) });
  const app = express().use(
    session({ store, secret: "test", resave: false, saveUninitialized: false, cookie: { maxAge: 600000 } }),
  );
  app.get("/visit", (request, reply) => reply.json((request.session.visits = (request.session.visits ?? 0) + 1)));
  app.get("/look", (request, reply) => reply.json(request.session.visits));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return { store, url: `http://127.0.0.1:${server.address().port}` };
}

run(async () => {
  const servers = await Promise.all([producer, consumers[0]].map(startServer));
  let cookie = "";
  for (let visit = 1; visit <= 20; ++visit) {
    const reply = await fetch(`${servers[visit % 2].url}/visit`, { headers: { cookie } });
    cookie ||= reply.headers.get("set-cookie").split(";")[0];
    assert.equal(await reply.json(), visit);
  }
  const unchanged = await fetch(`${servers[1].url}/look`, { headers: { cookie } }); // only renews the session's expiry
  assert.equal(await unchanged.json(), 20);
  assert.deepEqual(
    (await servers[1].store.all()).map((x) => x.visits),
    [20],
  );
  await servers[0].store.clear();
  assert.equal(await servers[1].store.length(), 0);
});
