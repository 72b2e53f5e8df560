// Unmodified JavaScript libraries, against the port in the first argument.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const http = require("node:http");
const { createKeyv } = require("@keyv/redis");
// It exports only an ES module, and `import` ignores NODE_PATH.
const { RedisStore } = require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);
const session = require("express-session");
const IoRedis = require("ioredis");
const { RateLimiterRedis } = require("rate-limiter-flexible");
const { createClient } = require("redis");

const url = `redis://127.0.0.1:${process.argv[2]}`;

async function sessions(client) {
  const middleware = session({ store: new RedisStore({ client }), secret: "test", resave: false, saveUninitialized: false });
  const server = http.createServer((request, response) =>
    middleware(request, response, (error) => {
      assert.ifError(error);
      if (request.url === "/logout") return request.session.destroy(() => response.end("bye"));
      if (request.url === "/login") request.session.user = "ann";
      response.end(request.session.user ?? "nobody");
    }),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  let cookie = "";
  for (const [path, expected] of [["login", "ann"], ["", "ann"], ["logout", "bye"], ["", "nobody"]]) {
    const response = await fetch(`http://127.0.0.1:${server.address().port}/${path}`, { headers: { cookie } });
    cookie ||= response.headers.get("set-cookie").split(";")[0];
    assert.equal(await response.text(), expected);
  }
}

async function keyv() {
  const store = createKeyv(url, { namespace: "keyv" });
  await store.setMany([{ key: "a", value: 1 }, { key: "b", value: [2], ttl: 900_000 }]);
  assert.deepEqual(await store.getMany(["a", "b"]), [1, [2]]);
  await store.deleteMany(["a"]);
  assert.deepEqual(await store.hasMany(["a", "b"]), [false, true]);
  await store.clear();
  assert.equal(await store.get("b"), undefined);
}

async function rateLimiter(options) {
  const limiter = new RateLimiterRedis({ points: 5, duration: 900, ...options });
  const results = await Promise.allSettled(Array.from({ length: 10 }, () => limiter.consume("ann")));
  assert.equal(results.filter(({ status }) => status === "fulfilled").length, 5);
  assert.equal((await limiter.get("ann")).consumedPoints, 10);
  await limiter.block("ann", 900);
  assert.ok(await limiter.delete("ann"));
}

async function collections(client, ioredis) {
  await client.multi().hSet("js:user", { name: "ann" }).expire("js:user", 900).sAdd("js:tags", ["a", "b"]).exec();
  assert.deepEqual(await ioredis.hgetall("js:user"), { name: "ann" });
  assert.equal(await ioredis.srem("js:tags", "a"), 1);
  assert.deepEqual(await client.sMembers("js:tags"), ["b"]);
}

(async () => {
  const client = await createClient({ url }).connect();
  await sessions(client);
  await keyv();
  await rateLimiter({ storeClient: client, useRedisPackage: true });
  await rateLimiter({ storeClient: new IoRedis(url) });
  await collections(client, new IoRedis(url));
  process.exit(0);
})();
