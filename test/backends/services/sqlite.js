import { serve } from "./serve.js";

const { DRIVER } = process.env;
const Database =
  DRIVER === "node" ? (await import("node:sqlite")).DatabaseSync : (await import("better-sqlite3")).default;
const db = new Database("app.db");
db.exec("pragma journal_mode = WAL; create table if not exists visits (id integer primary key)");

const libraries = {
  async knex() {
    const knex = (await import("knex")).default({
      client: "better-sqlite3",
      connection: { filename: "app.db" },
      useNullAsDefault: true,
    });
    return async () => (await knex.transaction((tx) => tx("visits").insert({}).returning("id")))[0];
  },
  async drizzle() {
    const { integer, sqliteTable } = await import("drizzle-orm/sqlite-core");
    const visits = sqliteTable("visits", { id: integer().primaryKey() });
    const orm = (await import("drizzle-orm/better-sqlite3")).drizzle(db);
    return () => orm.transaction((tx) => tx.insert(visits).values({}).returning().get());
  },
  async kysely() {
    const { Kysely, SqliteDialect } = await import("kysely");
    const kysely = new Kysely({ dialect: new SqliteDialect({ database: db }) });
    return () =>
      kysely
        .transaction()
        .execute((tx) => tx.insertInto("visits").defaultValues().returning("id").executeTakeFirst());
  },
};
const visit =
  (await libraries[DRIVER]?.()) ?? (() => db.prepare("insert into visits default values returning id").get());
serve(async () => `ok ${(await visit()).id}`);
