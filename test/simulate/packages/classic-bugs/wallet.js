import { isFixed, serve, transaction } from "./service.js";

serve({
  deposit: (wallet, id) =>
    transaction("begin", async (db) => {
      const select = `select balance from wallets where id = $1${isFixed ? " for update" : ""}`;
      const { rows } = await db.query(select, [wallet]);
      await db.query("insert into deposits values ($1, $2)", [id, wallet]);
      await db.query("update wallets set balance = $2 where id = $1", [wallet, rows[0].balance + 1]);
    }),
});
