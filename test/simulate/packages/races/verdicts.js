// Each route has a race that shows in something other than the rows of two successes. FIXED=1 removes them all.
import { hash, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { Redis } from "ioredis";
import pg from "pg";

const { FIXED } = process.env;
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const one = async (sql, ...values) => (await pool.query(sql, values)).rows[0];
const redis = new Redis({ host: "cache" });
let currentUser;

const routes = {
  async login(password) {
    const { failures } = await one("select failures from accounts");
    if (failures >= 3) return 403;
    if (password === "right") return 200;
    if (FIXED)
      return (await one("update accounts set failures = failures + 1 where failures < 3 returning 1"))
        ? 401
        : 403;
    await one("update accounts set failures = $1", failures + 1);
    return 401;
  },
  // The count is atomic, but the check is not, so only the last permitted guess has a race.
  async guess() {
    if (!FIXED && (await one("select failures from accounts")).failures >= 3) return 429;
    return (await one(
      `update accounts set failures = failures + 1 ${FIXED ? "where failures < 3" : ""} returning 1`,
    ))
      ? 401
      : 429;
  },
  async pin() {
    const failures = Number(await redis.get("failures"));
    await (FIXED
      ? redis.multi().incr("failures").expire("failures", 900).exec()
      : redis.set("failures", failures + 1, "EX", 900));
    return 401;
  },
  async cart(item) {
    const cart = FIXED ? await redis.lrange("cart", 0, -1) : JSON.parse((await redis.get("cart")) ?? "[]");
    const { failures: price } = await one("select failures from accounts");
    await (FIXED
      ? redis.rpush("cart", item)
      : redis.set("cart", JSON.stringify([...cart, { item, price }]), "EX", 86_400));
  },
  async extend(minutes) {
    const { until } = await one("select until from accounts");
    if (FIXED)
      await one("update accounts set until = greatest(until, now()) + $1 * interval '1 minute'", minutes);
    else
      await one(
        "update accounts set until = $1",
        new Date(Math.max(until ?? 0, Date.now()) + minutes * 60_000),
      );
  },
  // No race: both deadlines are random, or at the same distance from the request.
  async touch() {
    await one("select until from accounts");
    await one(
      "update accounts set until = now() + interval '1 day', retry = $1",
      new Date(Date.now() + Math.random() * 1e9),
    );
  },
  async key() {
    const key = (await one("select key from accounts")).key;
    if (key) return { key };
    return one(`update accounts set key = ${FIXED ? "coalesce(key, $1)" : "$1"} returning key`, randomUUID());
  },
  // No race: each request replaces the key, so the first one's is lost in every order.
  async rotate() {
    const key = randomUUID();
    await one("select key from accounts");
    await one("update accounts set key = $1", hash("sha256", key));
    return { key };
  },
  // It only deletes, but hands out a session for that.
  async link() {
    if (!(await one(FIXED ? "delete from links returning 1" : "select 1 from links"))) return 410;
    await one("delete from links");
    return { session: randomUUID() };
  },
  async unlink() {
    if (!(await one("select 1 from links"))) return 404;
    await one("delete from links");
  },
  async note(_, user) {
    currentUser = user;
    await one("select 1 from links");
    await one("insert into notes values ($1)", FIXED ? user : currentUser);
  },
  async me(_, user) {
    currentUser = user;
    await one("select 1 from links");
    return { name: (FIXED ? user : currentUser).toUpperCase() };
  },
  async view(_, __, response) {
    const { failures: views } = await one("select failures from accounts");
    response.end();
    await (FIXED
      ? one("update accounts set failures = failures + 1")
      : one("update accounts set failures = $1", views + 1));
  },
  async withdraw() {
    const { balance } = await one("select balance() as balance");
    await (FIXED
      ? one("update accounts set failures = failures - 1")
      : one("update accounts set failures = $1", balance - 1));
  },
  async device(name) {
    if (FIXED) return (await redis.set("device", name, "NX")) ? 200 : 409;
    if ((await redis.keys("device:*")).length > 0) return 409;
    await redis.set(`device:${randomUUID()}`, name);
  },
  async tag() {
    await one("insert into notes values ('post')");
    if (!(await one("select 1 from tags"))) await one("insert into tags values ('tea')");
    await one("insert into notes values ('tagging')");
  },
};

createServer(async (request, response) => {
  const [, route, argument] = request.url.split("/");
  const result = await routes[route](argument, request.headers.authorization, response).catch(() => 500);
  if (!response.writableEnded)
    response.writeHead(typeof result === "number" ? result : 200).end(JSON.stringify(result));
}).listen(80);
