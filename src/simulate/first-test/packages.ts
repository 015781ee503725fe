/** What is known about a package without running it. */
import * as fs from "node:fs";
import * as path from "node:path";
import { ancestors } from "../mounts.ts";

export interface Manifest {
  readonly type?: string;
  readonly bin?: string | Readonly<Record<string, string>>;
  readonly napi?: unknown;
  readonly scripts?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

/** Servers that are not Node.js programs, and the packages that connect to them. */
const clientsByServer: Readonly<Record<string, readonly string[]>> = {
  PostgreSQL: [
    "pg",
    "postgres",
    "pg-promise",
    "pg-boss",
    "graphile-worker",
    "@prisma/adapter-pg",
    "@mikro-orm/postgresql",
    "@sequelize/postgres",
    "drizzle-orm/node-postgres",
    "drizzle-orm/postgres-js",
  ],
  MySQL: ["mysql", "mysql2", "mariadb"],
  Redis: ["redis", "ioredis", "bullmq", "bull"],
  MongoDB: ["mongodb", "mongoose"],
  Kafka: ["kafkajs"],
  RabbitMQ: ["amqplib"],
  NATS: ["nats"],
  database: [
    "@prisma/client",
    "knex",
    "sequelize",
    "sequelize-typescript",
    "typeorm",
    "objection",
    "bookshelf",
    "@mikro-orm/core",
    "@nestjs/sequelize",
    "@nestjs/typeorm",
  ],
};

/** Native addons, and the packages in JavaScript that have the same interface. */
export const javaScriptTwins: ReadonlyMap<string, string> = new Map([["bcrypt", "bcryptjs"]]);

export function serverNeededBy(name: string): string | undefined {
  return Object.keys(clientsByServer).find((server) => clientsByServer[server]?.includes(name));
}

export function readManifest(directory: string): Manifest {
  try {
    return Object(JSON.parse(fs.readFileSync(path.join(directory, "package.json"), "utf8")));
  } catch {
    // If the service needs the file, starting it reports the error.
    return {};
  }
}

export function findPackage(name: string, from: string): string | undefined {
  const found = ancestors(from)
    .map((above) => path.join(above, "node_modules", name))
    .find(fs.existsSync);
  return found && fs.realpathSync(found);
}

/** The packages with native code among a package and its mandatory dependencies. */
export function nativePackages(name: string, directory: string): string[] {
  const names = new Map([[directory, name]]);
  const native: string[] = [];
  for (const [current, currentName] of names) {
    // Its addon is replaced.
    if (currentName === "better-sqlite3") continue;
    const { dependencies = {}, napi } = readManifest(current);
    const signs = ["binding.gyp", "src/binding.gyp", "prebuilds"];
    if (napi !== undefined || signs.some((sign) => fs.existsSync(path.join(current, sign))))
      native.push(currentName);
    for (const dependency of Object.keys(dependencies)) {
      const found = findPackage(dependency, current);
      if (found !== undefined) names.set(found, dependency);
    }
  }
  return native;
}
