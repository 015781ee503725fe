import { createServer } from "node:http";
import pg from "pg";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const one = async (sql, ...values) => (await pool.query(sql, values)).rows[0];

async function buy(id) {
  if (!(await one("select stock from products where id = $1 and stock > 0", id))) return;
  await one("update products set stock = stock - 1 where id = $1", id);
  return one("insert into orders (product) values ($1) returning id", id);
}

async function cancel(id) {
  const order = await one("select product from orders where id = $1 and status = 'open'", id);
  if (!order) return;
  await one("update orders set status = 'cancelled' where id = $1", id);
  return one("update products set stock = stock + 1 where id = $1 returning stock", order.product);
}

createServer(async (request, response) => {
  const [, , id, action] = request.url.split("/");
  const result = await (action === "buy" ? buy(id) : cancel(id));
  response.writeHead(result ? 200 : 409).end(JSON.stringify(result));
}).listen(8080);
