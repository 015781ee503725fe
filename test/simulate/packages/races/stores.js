// Routes on SQLite, Redis and memory. The database file is opened by the first request that needs it.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { Redis } from "ioredis";

let opened;
function sqlite() {
  opened ??= new Database("app.db").exec(`pragma journal_mode = wal;
    create table if not exists users (id integer primary key, name text, token text);
    create table if not exists tickets (number int)`);
  return opened;
}
let connected;
const redis = () => (connected ??= new Redis({ host: "cache" }));
const sessions = new Set();
let [lastTicket, isBusy, pending] = [0, false];

async function increment(key) {
  await redis().set(key, Number(await redis().get(key)) + 1);
}

const routes = {
  open: () => void sqlite(),
  migrate() {
    const columns = sqlite().pragma("table_info(tickets)");
    if (columns.length === 1)
      sqlite().exec("alter table tickets add column uses int; insert into tickets values (1, 0)");
  },
  async use() {
    const { uses } = sqlite().prepare("select uses from tickets").get();
    await sleep(20);
    sqlite()
      .prepare("update tickets set uses = ?")
      .run(uses + 1);
  },
  async signup(name, request) {
    if (sqlite().prepare("select id from users where name = ?").get(name)) return 409;
    await sleep(20);
    sqlite()
      .prepare("insert into users (name, token) values (?, ?)")
      .run(name, request.headers.authorization ?? null);
  },
  "signup-at-once"(name) {
    if (sqlite().prepare("select id from users where name = ?").get(name)) return 409;
    sqlite().prepare("insert into users (name) values (?)").run(name);
  },
  // The number comes from memory, and reaches the response's status.
  async ticket() {
    sqlite().prepare("select count(*) from tickets").get();
    await sleep(20);
    if (++lastTicket > 2) return 429;
    sqlite().prepare("insert into tickets values (1)").run();
  },
  like: () => increment("likes"),
  upvote: () => increment("likes"),
  async "like-atomically"() {
    await redis().get("likes");
    await redis().incr("likes");
  },
  // This lock protects one instance only.
  async "like-locked"() {
    while (isBusy) await sleep(1);
    isBusy = true;
    await increment("likes");
    isBusy = false;
  },
  // The second of two requests finds the variable cleared.
  async flush() {
    pending = { count: 1 };
    await redis().incr("flushes");
    await redis().incr("flushes");
    await redis().incrby("flushed", pending.count);
    pending = undefined;
  },
  // It goes on for 8 s after its response.
  linger() {
    for (let ms = 500; ms <= 8_000; ms += 500) setTimeout(() => redis().incr("lingered"), ms);
  },
  "form-team": () =>
    redis()
      .sadd("team", "user-ann", "user-bob")
      .then(() => 200),
  // The last member must stay.
  async "leave-team"(_, request) {
    if ((await redis().scard("team")) < 2) return 409;
    await redis().srem("team", request.headers.authorization);
  },
  async "like-in-session"() {
    await redis().get("session");
    await increment("likes");
  },
  login: (name) => void sessions.add(name),
  // It works once for each login, which no restore and no restart repeats.
  async redeem(name) {
    if (!sessions.delete(name)) return 401;
    await increment("redeemed");
  },
};

createServer(async (request, response) => {
  const [, route, argument] = request.url.split("/");
  response.writeHead((await routes[route](argument, request)) ?? 200).end();
}).listen(80);
