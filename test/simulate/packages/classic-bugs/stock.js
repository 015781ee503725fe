import { connectRedis, isFixed, pool, serve } from "./service.js";

const redis = await connectRedis();
const unlock = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end";

serve({
  async reserve(id) {
    const owner = crypto.randomUUID();
    if ((await redis.set("lock:stock", owner, "PX", 2_000, "NX")) === null) return 429;
    try {
      const [{ units }] = (await pool.query("select units from stock")).rows;
      const { rowCount } = await pool.query(
        `with updated as (update stock set units = $1 - 1${isFixed ? " where units = $1" : ""} returning 1)
         insert into reservations select $2 from updated`,
        [units, id],
      );
      return rowCount === 1 ? 200 : 409;
    } finally {
      await redis.eval(unlock, 1, "lock:stock", owner);
    }
  },
});
