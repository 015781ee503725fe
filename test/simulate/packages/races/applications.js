// Habits of real applications that once misled the search. Each group of routes has one.
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import pg from "pg";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL }).on("error", () => {});
const rows = async (text, ...values) => (await pool.query(text, values)).rows;

let isChannelKnown = false;

async function move(from, to) {
  const connection = await pool.connect();
  try {
    await connection.query("begin");
    await connection.query("update accounts set balance = balance - $1 where id = $1", [from]);
    await connection.query("update accounts set balance = balance + $1 where id = $2", [from, to]);
    return { data: { move: true } };
  } catch ({ message }) {
    return { errors: [{ message }], data: null };
  } finally {
    await connection.query("commit");
    connection.release();
  }
}

async function inTransaction(act) {
  const connection = await pool.connect();
  await connection.query("begin");
  await act((...statement) => connection.query(...statement));
  await connection.query("commit");
  connection.release();
}

let limitedCalls = 0;
const routes = {
  // The table is created when it is first needed.
  async device() {
    await rows("create table if not exists devices (name text)");
    if ((await rows("select from devices")).length > 0) return 200;
    await rows("insert into devices values ('phone')");
    return 201;
  },
  // The script cannot run twice, because the table remains.
  async install() {
    await rows("create table plugins (name text)");
  },
  // Only a restart resets the limit.
  async limited() {
    return ++limitedCalls > 2 ? 429 : routes.transfer();
  },
  async transfer() {
    await rows("update accounts set balance = balance - 1 where id = 1");
    await rows("update accounts set balance = balance + 1 where id = 2");
  },
  // The cookie is signed, and the database has only the id.
  async login(_, response) {
    const id = randomUUID().replace(/^.{8}/, "5e551041");
    await rows("insert into logins values ($1, false)", id);
    response.setHeader("set-cookie", `sid=${encodeURIComponent(`s:${id}.${randomUUID()}`)}`);
    response.setHeader("access-control-allow-credentials", "true");
  },
  async claim(request) {
    const [, id] = /s%3A([^.]+)/.exec(request.headers.cookie);
    if ((await rows("select from logins where sid = $1 and not claimed", id)).length === 0) return 409;
    await rows("insert into gifts values (true)");
    await rows("update logins set claimed = true where sid = $1", id);
  },
  async page() {},
  // This route is right.
  freeze: () =>
    inTransaction(async (query) => {
      await query("select * from accounts where id = 1");
      await query("update accounts set is_frozen = true where id = 1");
      await query("select * from accounts where id = 1");
    }),
  // It writes back a column that it does not change.
  reset: () =>
    inTransaction(async (query) => {
      const [{ is_frozen }] = (await query("select * from accounts where id = 1")).rows;
      await query("update accounts set balance = 0, is_frozen = $1 where id = 1", [is_frozen]);
    }),
  async close() {
    if ((await rows("delete from accounts where id = 2 returning id")).length === 0) process.exit(3);
  },
  // The table has the name of a built-in type. The request is long, and leaves an orphan.
  async ship() {
    const [{ id }] = await rows("select max(id) as id from line");
    for (let i = 0; i < 25; i++) await rows(`select count(*) as n${i} from line`);
    await rows("update line set cart = null");
    await rows("insert into line (cart) values (1)");
    await rows("delete from line where id = $1", id);
  },
  async migrate(request) {
    await rows(`alter table ${request.url.split("/")[2]} add column if not exists note text`);
  },
  // Its ids are short, and have no digit.
  async posts(request, response) {
    if (request.url === "/posts")
      return void response.write('{"objectId":"TrxoICMHJS","menu":{"id":"comments"}}');
    await routes.long();
  },
  // As in GraphQL, a deadlock is reported with status 200.
  async graphql(request, response) {
    response.write(JSON.stringify(await (request.url.endsWith("back") ? move(2, 1) : move(1, 2))));
  },
  // A cache in memory decides whether a column is filled. It is stale once the data has been restored.
  async shop() {
    if (!isChannelKnown) await rows("update carts set channel = 1");
    await rows("update carts set items = items + 1");
    isChannelKnown = (await rows("select channel from carts"))[0].channel !== null;
  },
  // It can be interrupted at many points.
  async long() {
    for (let i = 0; i < 12; i++) await rows(`select balance as b${i} from accounts`);
    const [{ balance }] = await rows("select balance from accounts where id = 1");
    await rows("update accounts set balance = $1 where id = 1", balance + 1);
  },
};

createServer(async (request, response) => {
  if (process.env.RENEWS) await rows("update visits set expires = now()");
  const status = await routes[request.url.split(/[/?]/)[1]](request, response).catch(() => 500);
  if (!response.headersSent) response.writeHead(status ?? 200);
  response.end();
}).listen(80);
