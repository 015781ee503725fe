// A shop whose work runs on the queue that QUEUE names. With FIXED=1, it has no race and survives any crash.
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import pg from "pg";
import { queues } from "./queues.js";

const { QUEUE, ROLE = "both", FIXED } = process.env;
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const one = async (sql, ...values) => (await pool.query(sql, values)).rows[0];
const call = (path, key) =>
  fetch(`https://api.example.com${path}`, {
    method: "POST",
    headers: FIXED ? { "idempotency-key": `${path} ${key}` } : {},
  });

/** Moves an order on, unless something else has. */
async function advance(id, from, to, act) {
  if (FIXED) {
    if (!(await one("update orders set status = $3 where id = $1 and status = $2 returning 1", id, from, to)))
      return false;
    await act?.();
    return true;
  }
  if (!(await one("select 1 from orders where id = $1 and status = $2", id, from))) return false;
  await act?.();
  await one("update orders set status = $2 where id = $1", id, to);
  return true;
}

const jobs = {
  ship: ({ id }) => advance(id, "paid", "shipped", () => call("/labels", id)),
  expire: ({ id }) => advance(id, "paid", "expired"),
  async count({ id }) {
    const once = "with first as (insert into counted values ($1) on conflict do nothing returning 1)";
    if (FIXED) await one(`${once} update totals set total = total + 1 from first`, id);
    else await one("update totals set total = $1", (await one("select total from totals")).total + 1);
  },
  async welcome({ id }) {
    await one("update users set welcomed = true where id = $1", id);
  },
  // The last job wins, so the result depends on the order of whole jobs.
  async label({ text }) {
    await one("select text from labels");
    await one("update labels set text = $1", text);
  },
  // Two jobs in a row, with a state between them that a request may see.
  async pack({ id }) {
    await one("update orders set status = 'packed' where id = $1 and status = 'paid'", id);
    await add({ type: "dispatch", id });
  },
  async dispatch({ id }) {
    await one("select status from orders where id = $1", id);
    await one("update orders set status = 'shipped' where id = $1 and status = 'packed'", id);
  },
};
const add = await queues[QUEUE](
  ROLE === "app" ? undefined : async (job) => void (await jobs[job.type](job)),
  one,
);

async function order(type, delayMs) {
  const { id } = await one("insert into orders (status) values ('paid') returning id");
  await add({ type, id }, delayMs);
  return { id };
}

const routes = {
  orders: () => order("ship"),
  offers: () => order("expire", 300_000),
  yearly: () => order("expire", 365 * 86_400_000),
  parcels: () => order("pack"),
  async cancel(id) {
    const cancel = "update orders set status = 'cancelled' where id = $1";
    const check = FIXED
      ? `${cancel} and status = 'paid' returning 1`
      : "select id from orders where id = $1 and status = 'paid'";
    if (!(await one(check, id))) return 409;
    await one("update totals set refunds = refunds + 1");
    if (!FIXED) await one(cancel, id);
  },
  async recall(id) {
    await one("select status from orders where id = $1", id);
    return (await one(
      "update orders set status = 'recalled from ' || status where id = $1 and status !~ 'recalled' returning 1",
      id,
    ))
      ? {}
      : 409;
  },
  usage: () => add({ type: "count", id: randomUUID() }),
  label: (text) => add({ type: "label", text }),
  async signup() {
    const id = randomUUID();
    const writes = [() => add({ type: "welcome", id }), () => one("insert into users (id) values ($1)", id)];
    for (const write of FIXED ? writes.reverse() : writes) await write();
  },
  async checkout(cart) {
    await call("/charges", cart);
    await one(
      `insert into payments values ($1) ${FIXED ? "on conflict do nothing" : ""}`,
      FIXED ? cart : randomUUID(),
    );
  },
};

if (ROLE !== "worker")
  createServer(async (request, response) => {
    const [, route, argument] = request.url.split("/");
    const result = await routes[route](argument);
    response
      .writeHead(typeof result === "number" ? result : 200)
      .end(JSON.stringify({ id: route === "usage" ? undefined : result?.id }));
  }).listen(80);
