// Habits of real applications that once misled the search. Each group of routes has one.
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import pg from "pg";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL }).on("error", () => {});
const rows = async (text, ...values) => (await pool.query(text, values)).rows;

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
};

createServer(async (request, response) => {
  const status = await routes[request.url.slice(1)](request, response).catch(() => 500);
  response.writeHead(status ?? 200).end();
}).listen(80);
