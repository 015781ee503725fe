// A stand-in for PostgreSQL, with the two packages of the PGlite project.
import { readFileSync } from "node:fs";
import { PGlite } from "@electric-sql/pglite";
import { PGLiteSocketServer } from "@electric-sql/pglite-socket";

const db = await PGlite.create({
  loadDataDir: new Blob([readFileSync(new URL("../.cache/pglite.tar", import.meta.url))]),
});
await db.exec(
  "create table if not exists visits (id serial primary key, at timestamptz default now(), tag uuid default gen_random_uuid())",
);
await new PGLiteSocketServer({ db, host: "0.0.0.0", port: 5432, maxConnections: 100 }).start();
