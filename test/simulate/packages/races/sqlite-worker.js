// A poller in the service's own process, on SQLite, whose statements cannot be held. FIXED=1 removes the races.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";

const { FIXED } = process.env;
const db = new Database("app.db").exec(
  "create table if not exists orders (id integer primary key, status text, refunds int default 0)",
);
const one = (sql, ...values) => db.prepare(sql).get(...values);

setInterval(async () => {
  const order = one(
    FIXED
      ? "update orders set status = 'packed' where status = 'paid' returning id"
      : "select id from orders where status = 'paid'",
  );
  if (!order) return;
  await sleep(50);
  one(
    "update orders set status = 'shipped' where id = ? and status <> ? returning id",
    order.id,
    FIXED ? "cancelled" : "",
  );
}, 2_000);

createServer(async (request, response) => {
  if (request.url === "/orders") one("insert into orders (status) values ('paid') returning id");
  else {
    const cancel = "update orders set status = 'cancelled', refunds = refunds + 1 where id = 1";
    const isOpen = one(
      FIXED
        ? `${cancel} and status = 'paid' returning 1`
        : "select 1 from orders where id = 1 and status = 'paid'",
    );
    await sleep(20);
    if (isOpen && !FIXED) one(`${cancel} returning 1`);
    response.statusCode = isOpen ? 200 : 409;
  }
  response.end();
}).listen(80);
