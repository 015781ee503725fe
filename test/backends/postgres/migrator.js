// Migrates the database when it starts, as each instance of a service does, and then answers requests.
import { createServer } from "node:http";
import { runner } from "node-pg-migrate";

await runner({
  // Without keep-alive, pg waits forever for a server that crashed during a partition.
  databaseUrl: {
    connectionString: process.env.DATABASE_URL,
    keepAlive: true,
    keepAliveInitialDelayMillis: 5_000,
  },
  dir: "migrations",
  direction: "up",
  migrationsTable: "pgmigrations",
  advisoryLockMode: "wait",
});
createServer((_, response) => response.end()).listen(80);
