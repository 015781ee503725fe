import { connectRedis, isFixed, pool, repeat, serve } from "./service.js";

const redis = await connectRedis();

serve({
  async order(id) {
    await pool.query("insert into orders values ($1) on conflict do nothing", [id]);
    if (!isFixed) await redis.sadd("shipments", id);
  },
});

if (isFixed)
  void repeat(async () => {
    const ids = (await pool.query("select id from orders where not relayed")).rows.map(({ id }) => id);
    if (ids.length === 0) return;
    await redis.sadd("shipments", ids);
    await pool.query("update orders set relayed = true where id = any($1)", [ids]);
  });
