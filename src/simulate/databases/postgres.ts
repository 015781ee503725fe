import * as fs from "node:fs";
import * as path from "node:path";
import { hasPosixShell } from "../../prod/platform/process/platform.ts";
import type { PostgresPlan } from "../guest/databases/postgres/protocol.ts";
import { isDirectory } from "../mounts.ts";
import { fileText, shortPath } from "../text.ts";
import { checkedString, fieldsOf, integerOf, invalid, listOf, OptionError, pathOf } from "../values.ts";
import type { DatabaseHost, DatabaseKind, DatabaseOptions } from "./hosts.ts";
import { findPostgres, installationHint, serverDirectory } from "./postgres-installation.ts";

/** The options of `postgres`. */
export interface PostgresOptions extends DatabaseOptions {
  /** SQL, the path of a file, the path of a directory of migrations, or a list of these. Every run starts from it. */
  readonly schema?: string | URL | readonly (string | URL)[];
  /** The name of the database. By default it is `postgres`, and any unknown name also leads to it. */
  readonly database?: string;
  /** Parameters of the server, such as `max_connections` and `statement_timeout`. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /** Extensions to run although they are not known to be deterministic. */
  readonly allowExtensions?: readonly string[];
  /** Decides how text is sorted. Default: `C`. */
  readonly locale?: string;
  /** The directory of `postgres` and `initdb`. Default: QUORUMLOG_POSTGRES_BIN, the PATH, or a usual place. */
  readonly bin?: string | URL;
}

/** A host that runs a private instance of this machine's PostgreSQL, on port 5432. */
export function postgres(options: PostgresOptions = {}): DatabaseHost {
  return { builtIn: "postgres", options };
}

const connectionsMax = 1_000;
/** Where dbmate, goose, sql-migrate and node-pg-migrate begin the part of a file that reverts it. */
const downSection = /^--\s*(migrate:down|\+(goose|migrate) down|down migration)\b.*/ims;

export const postgresKind: DatabaseKind = {
  keys: ["schema", "database", "settings", "allowExtensions", "locale", "bin"],
  parse(
    option,
    { schema = [], database, settings = {}, allowExtensions = [], locale = "C", bin },
    { bases },
  ) {
    const read = (name: string, value: unknown) => readSchema(name, value, bases);
    const plan: PostgresPlan = {
      schema: Array.isArray(schema)
        ? listOf(`${option}.schema`, schema, read).flat()
        : read(`${option}.schema`, schema),
      database: database === undefined ? undefined : checkedString(`${option}.database`, database),
      settings: parseSettings(`${option}.settings`, settings),
      allowExtensions: listOf(`${option}.allowExtensions`, allowExtensions, checkedString),
      locale: checkedString(`${option}.locale`, locale),
      bin: locateServer(option, bin),
    };
    return { settings: plan };
  },
};

function locateServer(option: string, bin: unknown): string {
  if (!hasPosixShell())
    throw new OptionError(
      `${option}: simulating PostgreSQL needs Unix signals. On Windows, run the test in WSL.`,
    );
  const named = bin === undefined ? process.env["QUORUMLOG_POSTGRES_BIN"] : pathOf(`${option}.bin`, bin);
  const found = named ? serverDirectory(named) : findPostgres();
  if (found !== undefined) return found;
  throw new OptionError(
    `${option}: no PostgreSQL server was found${named ? ` in ${named}` : ""}. ${installationHint}`,
  );
}

function parseSettings(option: string, value: unknown): Record<string, string> {
  const settings = Object.entries(fieldsOf(option, value)).map(([key, setting]) => {
    const name = key.toLowerCase();
    if (!/^[a-z_][\w.]*$/.test(name)) throw invalid(`A key of ${option}`, "the name of a parameter", key);
    if (!["string", "number", "boolean"].includes(typeof setting))
      throw invalid(`${option}.${key}`, "a string, a number or a boolean", setting);
    if (name === "max_connections") integerOf(`${option}.${key}`, Number(setting), 1, connectionsMax);
    if (name === "port") integerOf(`${option}.${key}`, Number(setting), 1, 65_535);
    return [name, String(setting)];
  });
  return Object.fromEntries(settings);
}

function readSchema(option: string, value: unknown, bases: readonly string[]): PostgresPlan["schema"] {
  if (value === "") return [];
  if (typeof value !== "string" && !(value instanceof URL)) throw invalid(option, "SQL or a path", value);
  const given = pathOf(option, value);
  const candidates = [...new Set(bases.map((base) => path.resolve(base, given)))];
  const found = candidates.find((candidate) => fs.existsSync(candidate));
  if (found === undefined) {
    const isSql = given === value && /\s/.test(given) && !/^(\.|\/\w|.*\.sql$)/.test(given);
    if (isSql) return [{ name: option.replace(/.*\./, ""), text: given }];
    throw new OptionError(`${option}, "${given}", does not exist. Looked for ${candidates.join(" and ")}.`);
  }
  const files = isDirectory(found) ? migrationFiles(found) : [found];
  if (files.length === 0)
    throw new OptionError(
      `${option}: ${found} holds no .sql files. Run other migrations in the service or in the client.`,
    );
  return files.map((file) => ({
    name: shortPath(file),
    text: readScript(option, file).replace(downSection, ""),
  }));
}

function readScript(option: string, file: string): string {
  const text = fileText(fs.readFileSync(file));
  if (text !== undefined) return text;
  throw new OptionError(
    `${option}: ${shortPath(file)} is not UTF-8 text. Convert it, or create it with \`pg_dump --format=plain --encoding=UTF8\`.`,
  );
}

/** Flyway names undo migrations `U1__`, and runs the repeatable ones, `R__`, last. */
export function migrationFiles(directory: string): string[] {
  const { compare } = new Intl.Collator("en", { numeric: true });
  const rank = (name: string): number => Number(/\bR__/.test(name));
  return fs
    .readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => /\.sql$/i.test(name) && !/(\b|\d_)down\.sql$|\.undo\.|\bU[\d._]+__|(^|\/)\./.test(name))
    .sort((a, b) => rank(a) - rank(b) || compare(a, b))
    .map((name) => path.join(directory, name));
}
