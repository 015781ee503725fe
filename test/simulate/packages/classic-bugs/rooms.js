import { isFixed, serve, transaction } from "./service.js";

serve({
  book: (room, hour, id) =>
    transaction(`begin isolation level ${isFixed ? "serializable" : "repeatable read"}`, async (db) => {
      const { rowCount } = await db.query("select 1 from bookings where room = $1 and hour = $2", [
        room,
        hour,
      ]);
      if (rowCount > 0) return 409;
      await db.query("insert into bookings values ($1, $2, $3)", [id, room, hour]);
    }),
});
