import { connectRedis, isFixed, pool, serve } from "./service.js";

const redis = await connectRedis();
const column = async (name, id) =>
  (await pool.query(`select ${name} from products where id = $1`, [id])).rows[0][name];

serve({
  async price(id) {
    const key = isFixed ? `price:${id}:${await column("version", id)}` : `price:${id}`;
    const cached = await redis.get(key);
    if (cached !== null) return { price: Number(cached) };
    const price = await column("price", id);
    await redis.set(key, price, "EX", 3_600);
    return { price };
  },
  async raise(id) {
    await pool.query("update products set price = price + 1, version = version + 1 where id = $1", [id]);
    await redis.del(`price:${id}`);
  },
});
