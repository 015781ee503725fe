// Runs a transaction for each request, as Drizzle's manual shows.
import { createServer } from "node:http";
import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";

const pool = new pg.Pool({
  connectionString: process.env.DATABASE_URL,
  max: 1,
  connectionTimeoutMillis: 5_000,
});
pool.on("error", () => {}).on("connect", (client) => client.on("error", () => {}));
const db = drizzle(pool);

const server = createServer(async (request, response) => {
  if (request.url === "/borrowed") return response.end(`${pool.totalCount - pool.idleCount}`);
  await db.transaction((tx) => tx.execute("select 1")).catch(() => response.writeHead(500));
  response.end();
}).listen(Number(process.env.PORT ?? 80), process.env.HOST, () => console.log(`${server.address().port}`));
