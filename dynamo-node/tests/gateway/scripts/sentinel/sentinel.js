// Writes numbered keys through ioredis until its standard input closes, and prints the number of each acknowledged one.
const fs = require("fs");
const Redis = require("ioredis");

const [ca, password, ...ports] = process.argv.slice(2);
const tls = { ca: fs.readFileSync(ca) };
const redis = new Redis({
  sentinels: ports.map((port) => ({ host: "127.0.0.1", port: Number(port) })),
  name: "dev",
  db: 3,
  password,
  sentinelPassword: password,
  tls,
  sentinelTLS: tls,
  enableTLSForSentinelMode: true,
});
// Connection errors are expected. A command that fails ends the program.
redis.on("error", () => {});

let isRunning = true;
process.stdin.on("end", () => (isRunning = false)).resume();
(async () => {
  for (let number = 0; isRunning; number++) {
    await redis.set(`js:${number}`, number);
    console.log(number);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  redis.disconnect();
})();
