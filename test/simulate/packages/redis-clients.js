// The clients of redis.test.ts.
import { once } from "node:events";
import { Redis } from "ioredis";

const connect = (options) =>
  new Redis({ host: "cache", maxRetriesPerRequest: null, ...options }).on("error", () => {});
const secondsSince = (start) => Math.round((Date.now() - start) / 1_000);

const clients = {
  async crash(sim) {
    const redis = connect();
    const script = await redis.script("load", "return 1");
    await redis.multi().set("old", 1).set("expiring", 1, "EX", 3).exec();
    await sim.sleep(1_100);
    await redis.set("new", 1);
    await sim.crash("cache");
    await sim.sleep(2_000);
    const whileDown = await sim.query("cache", "mget old new expiring");
    await sim.restart("cache");
    return {
      whileDown,
      kept: await redis.mget("old", "new", "expiring"),
      scripts: await redis.script("exists", script),
    };
  },
  async snapshots(sim) {
    const redis = connect();
    const reported = await redis.config("get", "append*");
    await redis.mset(Array.from({ length: 100 }, (_, n) => [`old${n}`, 1]).flat());
    await sim.sleep(301_000);
    await redis.set("new", 1);
    const kept = [];
    for (const value of [2, 3]) {
      await redis.set("old0", value);
      await sim.restart("cache");
      kept.push(await redis.mget("old0", "new"));
    }
    return { reported, kept };
  },
  random: () => connect().eval("return math.random(1000000000)", 0),
  async count(sim) {
    const redis = connect();
    let acknowledged = 0;
    await sim.clients(1, () => redis.incr("n").then(() => acknowledged++));
    return { acknowledged, stored: Number(await redis.get("n")) };
  },
  async expiry() {
    const [redis, subscriber] = [connect(), connect()];
    await redis.config("set", "notify-keyspace-events", "Ex");
    await subscriber.subscribe("__keyevent@0__:expired");
    const start = Date.now();
    await redis.set("a", 1, "EX", 600);
    const popped = await redis.blpop("empty", 60);
    const waitedSeconds = secondsSince(start);
    const [, key] = await once(subscriber, "message");
    return { key, expiredAfterSeconds: secondsSince(start), popped, waitedSeconds };
  },
  async blocking(sim) {
    const [producer, ...consumers] = Array.from({ length: 5 }, () => connect()).reverse();
    const pops = [];
    for (const consumer of consumers) {
      pops.push(consumer.blpop("jobs", 0).catch(() => {}));
      await sim.sleep(200);
    }
    consumers[0].disconnect();
    await sim.sleep(200);
    const replies = await producer
      .pipeline()
      .set("jobs", "not a list")
      .del("jobs")
      .rpush("jobs", "a")
      .lpop("jobs")
      .exec();
    await sim.query("cache", "rpush jobs b c");
    return { stolen: replies[3][1], received: (await Promise.all(pops.slice(1))).map(([, job]) => job) };
  },
  async secure() {
    await new Redis("rediss://:secret@cache").hset("user", "name", "Ann Lee");
    return String(await once(connect({ password: "wrong" }), "error"));
  },
  async contention(sim) {
    const history = sim.history();
    await sim.clients(4, ({ id, client }) =>
      history.add(id, (signal) => fetch(`http://${"ab"[client % 2]}/${id}`, { signal })),
    );
    await sim.retry((signal) => fetch("http://a/last", { signal }));
    return history.operations.filter(({ outcome }) => outcome === "ok").map(({ key }) => key);
  },
  unsupported: () => connect().eval("redis.pcall('object', 'encoding', 'a')", 0),
};

export default (sim) => clients[sim.data](sim);
