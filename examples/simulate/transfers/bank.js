import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import pg from "pg";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
// A broken connection must not end the process.
pool.on("error", () => {}).on("connect", (db) => db.on("error", () => {}));

async function transfer(db, { id, from, to, amount }) {
  await db.query("insert into transfers values ($1)", [id]);
  const { rows } = await db.query("select balance from accounts where id = $1", [from]);
  if (rows[0].balance < amount) throw new Error("insufficient funds");
  await db.query("update accounts set balance = $1 where id = $2", [rows[0].balance - amount, from]);
  await db.query("update accounts set balance = balance + $1 where id = $2", [amount, to]);
}

async function inTransaction(work, attempts = 3) {
  const db = await pool.connect();
  try {
    await db.query("begin");
    await work(db);
    await db.query("commit");
    db.release();
  } catch (error) {
    db.release(error);
    if (attempts === 1) throw error;
    await inTransaction(work, attempts - 1);
  }
}

createServer(async (request, response) => {
  try {
    const order = await json(request);
    await inTransaction((db) => transfer(db, order));
    response.end();
  } catch (error) {
    response.writeHead(500).end(error.message);
  }
}).listen(8080);
