// Writes with node-redis and reads with ioredis until standard input ends.
const assert = require("node:assert");
const { createClient } = require("redis");
const IoRedis = require("ioredis");

(async () => {
  const port = Number(process.argv[2]);
  const official = await createClient({ url: `redis://127.0.0.1:${port}`, RESP: 3 }).connect();
  const other = new IoRedis(port, "127.0.0.1");
  process.stdin.resume().on("end", () => process.exit(0));
  for (let number = 0; ; number++) {
    await official.set(`js:${number % 50}`, String(number));
    assert.equal(await other.get(`js:${number % 50}`), String(number));
    if (number === 0) console.log("working");
  }
})();
