/** Chooses the built-in database hosts of a first test, and points the service at them. */
import * as fs from "node:fs";
import * as path from "node:path";
import { migrationFiles } from "../databases/postgres.ts";
import { isDirectory } from "../mounts.ts";
import type { Scan } from "./scan.ts";

export interface DatabaseChoice {
  readonly host: string;
  /** The function that creates the host. */
  readonly builtIn: string;
  readonly options: { readonly schema?: string };
  /** What it provides, as `serverNeededBy` names it. */
  readonly servers: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

const kinds = [
  {
    builtIn: "postgres",
    servers: ["PostgreSQL", "database"],
    url: "postgres://app@db:5432/app",
    prefix: /^(DATABASE|DB|PG|POSTGRES(QL)?)_?/,
    usualVariables: ["DATABASE_URL", "PGHOST"],
  },
  {
    builtIn: "redis",
    servers: ["Redis"],
    url: "redis://cache:6379",
    prefix: /^REDIS_?/,
    usualVariables: ["REDIS_URL"],
  },
] as const;

const usualSchemas = ["schema.sql", "structure.sql", "init.sql", "migrations", "drizzle"].flatMap((name) =>
  [".", "db", "database", "sql", "prisma", "supabase"].map((directory) => `${directory}/${name}`),
);

/** @param configured the service's variables. Their values may be secret, so none is copied. */
export function chooseDatabases(
  scan: Scan,
  configured: Readonly<Record<string, unknown>>,
  root: string,
): DatabaseChoice[] {
  return kinds.flatMap(({ builtIn, servers, url, prefix, usualVariables }) => {
    const holdsUrl = (name: string): boolean => new RegExp(`^${builtIn}\\w*://`).test(`${configured[name]}`);
    const names = [...Object.keys(configured), ...scan.variables, ...usualVariables];
    if (!scan.servers.has(servers[0]) && !names.some(holdsUrl)) return [];
    const { hostname: host, port } = new URL(url);
    const bySuffix: Record<string, string> = {
      URL: url,
      URI: url,
      CONNECTION_STRING: url,
      HOST: host,
      PORT: port,
    };
    const env: Record<string, string> = {};
    for (const name of names) {
      const value = holdsUrl(name) ? url : prefix.test(name) && bySuffix[name.replace(prefix, "")];
      if (value) env[name] = value;
    }
    const schema = builtIn === "postgres" ? findSchema(root) : undefined;
    return [{ host, builtIn, servers, env, options: schema === undefined ? {} : { schema } }];
  });
}

function findSchema(root: string): string | undefined {
  return usualSchemas
    .map((name) => path.join(root, name))
    .find((found) => (isDirectory(found) ? migrationFiles(found).length > 0 : fs.existsSync(found)));
}
