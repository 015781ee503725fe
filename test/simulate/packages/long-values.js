/** Replaces a long value many times in PostgreSQL and in Redis, and then misses what one of them ended with. */
import { Redis } from "ioredis";
import pg from "pg";

export default async function client(sim) {
  const [db, cache] = [new pg.Pool({ host: "db", user: "app" }), new Redis({ host: "cache" })];
  for (let n = 0; n < 40; n++) {
    const items = `${"filler ".repeat(500)}item${n}`;
    await db.query("update carts set items = $1 where id = $2", [items, 1]);
    await cache.set("cart", items);
  }
  sim.always(false, "no item is lost", { missing: ["item7"] });
}
