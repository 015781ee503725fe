import { serve } from "./serve.js";

const Database =
  process.env.DRIVER === "node"
    ? (await import("node:sqlite")).DatabaseSync
    : (await import("better-sqlite3")).default;
const db = new Database("app.db");
db.exec("pragma journal_mode = WAL; create table if not exists visits (id integer primary key)");
const insert = db.prepare("insert into visits default values");
serve(() => `ok ${insert.run().lastInsertRowid}`);
