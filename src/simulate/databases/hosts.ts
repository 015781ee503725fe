/** The values in `hosts` that are built-in database servers. */
import type { HostPlan } from "../guest/protocol.ts";
import type { Project } from "../programs.ts";
import { type Fields, fieldsOf, flagOf, invalid } from "../values.ts";
import { postgresKind } from "./postgres.ts";
import { redisKind } from "./redis.ts";

export interface DatabaseOptions {
  /** False spares the host all faults that do not name it. Default: true. */
  readonly faults?: boolean;
}

/** Plain data: the kind of server, and its options. */
export interface DatabaseHost {
  readonly builtIn: string;
  readonly options: DatabaseOptions;
}

export interface DatabaseKind {
  /** Its options, besides `faults`. */
  readonly keys: readonly string[];
  /** @returns its settings, and the main module of its process if it needs one. @throws OptionError */
  parse(
    option: string,
    fields: Fields,
    project: Pick<Project, "root" | "bases">,
  ): { readonly settings: unknown; readonly entry?: string };
}

/** By the name of their folder in `src/simulate/guest/databases`. */
const kinds: Readonly<Record<string, DatabaseKind>> = { postgres: postgresKind, redis: redisKind };

export function isDatabaseHost(value: unknown): value is DatabaseHost {
  return "builtIn" in Object(value);
}

export function parseDatabaseHost(
  option: string,
  host: DatabaseHost,
  project: Project,
): Omit<HostPlan, "name"> {
  fieldsOf(option, host, ["builtIn", "options"]);
  const kind = Object.hasOwn(kinds, host.builtIn) ? kinds[host.builtIn] : undefined;
  if (kind === undefined) throw invalid(`${option}.builtIn`, Object.keys(kinds).join(" or "), host.builtIn);
  const fields = fieldsOf(option, host.options, [...kind.keys, "faults"]);
  const { settings, entry } = kind.parse(option, fields, project);
  return {
    ...(entry === undefined ? { entry: project.file, source: "export {};" } : { entry }),
    args: [],
    env: {},
    cwd: "/srv",
    files: {},
    restart: false,
    isSpared: !flagOf(`${option}.faults`, fields["faults"] ?? true),
    database: { kind: host.builtIn, settings },
  };
}
