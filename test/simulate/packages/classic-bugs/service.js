/** What the small services share. Each has one classic bug, which FIXED=1 removes. */
import { createServer } from "node:http";
import pg from "pg";

export const isFixed = process.env.FIXED === "1";
const ignore = () => undefined;

export const pool = new pg.Pool({ host: "db", user: "app" });
pool.on("error", ignore).on("connect", (connection) => connection.on("error", ignore));

export async function connectRedis() {
  const { Redis } = await import("ioredis");
  return new Redis({ host: "cache" }).on("error", ignore);
}

export async function transaction(begin, work) {
  const connection = await pool.connect();
  try {
    await connection.query(begin);
    const result = await work(connection);
    await connection.query("commit");
    connection.release();
    return result;
  } catch (error) {
    connection.release(error);
    throw error;
  }
}

/** Serves `/ROUTE/ARGUMENT/…`. A route returns a status or a JSON value. */
export function serve(routes) {
  createServer(async (request, response) => {
    const [, route, ...parameters] = request.url.split("/");
    const result = await routes[route](...parameters).catch(() => 500);
    if (typeof result === "number") response.writeHead(result).end();
    else response.setHeader("content-type", "application/json").end(JSON.stringify(result ?? {}));
  }).listen(80);
}

export async function repeat(step) {
  for (;;) if (!(await step().catch(ignore))) await new Promise((resolve) => setTimeout(resolve, 100));
}
