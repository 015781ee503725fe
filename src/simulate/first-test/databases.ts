/** Chooses the built-in database hosts of a first test, and points the service at them. */
import * as fs from "node:fs";
import * as path from "node:path";
import { migrationFiles } from "../databases/postgres.ts";
import { isDirectory } from "../mounts.ts";
import { readManifest, serverNeededBy } from "./packages.ts";
import type { Scan } from "./scan.ts";

export interface DatabaseChoice {
  readonly host: string;
  /** The function that creates the host. */
  readonly builtIn: string;
  readonly options: { readonly schema?: string | readonly string[] };
  /** What it provides, as `serverNeededBy` names it. */
  readonly servers: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** False if only the code suggests it, and no variable names such a server. */
  readonly isConfigured: boolean;
}

const kinds = [
  {
    builtIn: "postgres",
    servers: ["PostgreSQL", "database"],
    url: "postgres://app@db:5432/app",
    prefix: /^(DATABASE|DB|PG|POSTGRES(QL)?|TYPEORM)_?/,
    hostVariable: /^(PG|POSTGRES(QL)?)_?HOST(NAME)?$/,
    usualVariables: ["DATABASE_URL", "PGHOST"],
  },
  {
    builtIn: "redis",
    servers: ["Redis"],
    url: "redis://cache:6379",
    prefix: /^REDIS_?/,
    hostVariable: /^REDIS_?HOST(NAME)?$/,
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
  { root, schema: given }: { readonly root: string; readonly schema: readonly string[] | undefined },
): DatabaseChoice[] {
  return kinds.flatMap(({ builtIn, servers, url, prefix, hostVariable, usualVariables }) => {
    const holdsUrl = (name: string): boolean => new RegExp(`^${builtIn}\\w*://`).test(`${configured[name]}`);
    const names = [...Object.keys(configured), ...scan.variables, ...usualVariables];
    const isUsed =
      scan.servers.has(servers[0]) ||
      (builtIn === "postgres" && (given !== undefined || isPostgresOrm(scan, configured, root)));
    const isConfigured = Object.keys(configured).some(
      (name) => holdsUrl(name) || (hostVariable.test(name) && Boolean(configured[name])),
    );
    if (!isUsed && !isConfigured) return [];
    const { hostname: host, port } = new URL(url);
    const bySuffix: Record<string, string> = {
      URL: url,
      URI: url,
      CONNECTION_STRING: url,
      HOST: host,
      HOSTNAME: host,
      PORT: port,
    };
    const env: Record<string, string> = {};
    for (const name of names) {
      const value = holdsUrl(name) ? url : prefix.test(name) && bySuffix[name.replace(prefix, "")];
      if (value) env[name] = value;
    }
    const schema = builtIn === "postgres" ? (given ?? findSchema(root)) : undefined;
    return [{ host, builtIn, servers, env, isConfigured, options: schema === undefined ? {} : { schema } }];
  });
}

/** An ORM loads its driver itself. A project with several drivers uses the one that its variables name, if any. */
function isPostgresOrm(scan: Scan, configured: Readonly<Record<string, unknown>>, root: string): boolean {
  if (!scan.servers.has("database")) return false;
  const { dependencies, devDependencies } = readManifest(root);
  const hasDriver = Object.keys({ ...dependencies, ...devDependencies }).some(
    (name) => serverNeededBy(name) === "PostgreSQL",
  );
  const values = Object.values(configured).map(String);
  const names = (dialect: RegExp): boolean => values.some((value) => dialect.test(value));
  return (
    names(/^(pg|postgres(ql)?)$/i) ||
    (hasDriver && !names(/^((better-)?sqlite3?|mysql2?|mariadb|mssql)(:|$)/i))
  );
}

function findSchema(root: string): string | undefined {
  return usualSchemas
    .map((name) => path.join(root, name))
    .find((found) => (isDirectory(found) ? migrationFiles(found).length > 0 : fs.existsSync(found)));
}
