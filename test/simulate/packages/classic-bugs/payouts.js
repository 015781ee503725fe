import { isFixed, serve, transaction } from "./service.js";

async function pay(db, id) {
  const key = isFixed ? id : crypto.randomUUID();
  await db.query("select pg_advisory_xact_lock(hashtext($1))", [id]);
  await db.query("insert into payouts values ($1, $2) on conflict do nothing", [key, id]);
}

serve({
  async pay(id) {
    for (let attempt = 1; ; attempt++)
      try {
        return await transaction("begin", (db) => pay(db, id));
      } catch (error) {
        if (attempt === 3) throw error;
      }
  },
});
