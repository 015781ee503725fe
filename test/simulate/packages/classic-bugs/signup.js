import { isFixed, serve, transaction } from "./service.js";

serve({
  signup: (email) =>
    transaction("begin", async (db) => {
      if (isFixed) await db.query("select pg_advisory_xact_lock(hashtext($1))", [email]);
      const { rowCount } = await db.query("select 1 from users where email = $1", [email]);
      if (rowCount > 0) return 409;
      await db.query("insert into users (email) values ($1)", [email]);
    }),
});
