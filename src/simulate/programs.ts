/** The options `hosts` and `client`. */
import * as fs from "node:fs";
import * as path from "node:path";
import { types } from "node:util";
import type { ClientPlan, HostPlan, ProgramPlan } from "../guest/protocol.ts";
import { posixPath } from "../prod/base/platform.ts";
import { clientModule } from "./client-source.ts";
import {
  checkedString,
  type Fields,
  fieldsOf,
  flagOf,
  invalid,
  listOf,
  OptionError,
  pathOf,
} from "./values.ts";

const programKeys = ["entry", "args", "env", "cwd", "files"];
const hostsMax = 64;

export interface Project {
  readonly root: string;
  /** The file that holds the options. */
  readonly file: string;
  /** Where a relative entry is looked for, in order. */
  readonly bases: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** @param metadata the number of metadata servers, which a client can use without any host. */
export function parseHosts(value: unknown, project: Project, metadata: number): HostPlan[] {
  const hosts = Object.entries(fieldsOf("hosts", value));
  if (hosts.length + metadata === 0 || hosts.length > hostsMax)
    throw new OptionError(`hosts must name 1 to ${hostsMax} hosts, such as { a: "./server.js" }.`);
  return hosts.map(([name, host]) => {
    checkHostName(name);
    const option = `hosts.${name}`;
    const fields = programFields(option, host, [...programKeys, "restart"]);
    return {
      ...programOf(option, fields, project),
      name,
      entry: entryOf(option, fields["entry"], project),
      restart: flagOf(`${option}.restart`, fields["restart"] ?? false),
    };
  });
}

export async function parseClient(value: unknown, project: Project): Promise<ClientPlan> {
  if (value === undefined) throw invalid("client", "a function or the path of a module", value);
  const fields = programFields("client", value, programKeys);
  const { entry } = fields;
  const program = programOf("client", fields, project);
  if (typeof entry !== "function") return { ...program, entry: entryOf("client", entry, project) };
  return { ...program, ...(await clientModule(entry, project.file)) };
}

export function parseEnvironment(option: string, value: unknown): Record<string, string> {
  const variables = Object.entries(value === process.env ? process.env : fieldsOf(option, value))
    .filter(([, setting]) => setting !== undefined)
    .map(([name, setting]) => [
      name,
      typeof setting === "number" ? String(setting) : checkedString(`${option}.${name}`, setting),
    ]);
  return Object.fromEntries(variables);
}

function checkHostName(name: string): void {
  if (!/^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) {
    throw new OptionError(
      `The host name "${name}" is invalid: use up to 63 lowercase letters, digits and inner hyphens, starting with a letter.`,
    );
  }
  if (/^(client|localhost|metadata\d*)$/.test(name))
    throw new OptionError(`The host name "${name}" is reserved: choose another one.`);
}

function programFields(option: string, value: unknown, known: readonly string[]): Fields {
  const isEntry = typeof value !== "object" || value instanceof URL;
  return isEntry ? { entry: value } : fieldsOf(option, value, known);
}

function programOf(option: string, fields: Fields, { root, env }: Project): Omit<ProgramPlan, "entry"> {
  const files = fieldsOf(`${option}.files`, fields["files"] ?? {});
  for (const [name, contents] of Object.entries(files)) {
    if (typeof contents !== "string" && !types.isUint8Array(contents))
      throw invalid(`${option}.files["${name}"]`, "a string or a Uint8Array", contents);
  }
  return {
    args: listOf(`${option}.args`, fields["args"] ?? [], checkedString),
    env: { ...env, ...parseEnvironment(`${option}.env`, fields["env"] ?? {}) },
    cwd: path.posix.resolve(posixPath(root), posixPath(pathOf(`${option}.cwd`, fields["cwd"] ?? "/srv"))),
    files: files as ProgramPlan["files"],
  };
}

function entryOf(option: string, value: unknown, { bases }: Project): string {
  const given = pathOf(`The entry of ${option}`, value);
  const candidates = [...new Set(bases.map((base) => path.resolve(base, given)))];
  const found = candidates.find((file) => fs.existsSync(file) && fs.statSync(file).isFile());
  if (found !== undefined) return fs.realpathSync(found);
  throw new OptionError(
    `The entry of ${option}, "${given}", is not a file. Looked for ${candidates.join(" and ")}.`,
  );
}
