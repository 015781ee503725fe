/** The options `hosts`, `setup` and `client`. */
import * as fs from "node:fs";
import * as path from "node:path";
import { types } from "node:util";
import { posixPath } from "../prod/platform/process/platform.ts";
import { isDatabaseHost, parseDatabaseHost } from "./databases/hosts.ts";
import { findPackage } from "./first-test/packages.ts";
import { functionModule } from "./function-source.ts";
import type { ClientPlan, HostPlan, ProgramPlan } from "./guest/protocol.ts";
import {
  checkedString,
  cloneable,
  type Fields,
  fieldsOf,
  flagOf,
  integerOf,
  invalid,
  listOf,
  OptionError,
  pathOf,
} from "./values.ts";

const programKeys = ["entry", "args", "execArgv", "env", "cwd", "files"];
const standInKeys = ["handler", "state", "ports", "env"];
const hostsMax = 64;
const hostNameCharsMax = 253;

export interface Project {
  readonly root: string;
  /** The file that holds the options. */
  readonly file: string;
  /** Where a relative entry is looked for, in order. */
  readonly bases: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly aliases?: ProgramPlan["aliases"];
}

/** @param metadata the number of metadata servers, which a client can use without any host. */
export async function parseHosts(value: unknown, project: Project, metadata: number): Promise<HostPlan[]> {
  const hosts = Object.entries(fieldsOf("hosts", value));
  if (hosts.length + metadata === 0 || hosts.length > hostsMax)
    throw new OptionError(`hosts must name 1 to ${hostsMax} hosts, such as { a: "./server.js" }.`);
  const plans: HostPlan[] = [];
  for (const [name, host] of hosts) plans.push(await parseHost(name, host, project));
  return plans;
}

async function parseHost(name: string, value: unknown, project: Project): Promise<HostPlan> {
  checkHostName(name);
  const option = name.includes(".") ? `hosts["${name}"]` : `hosts.${name}`;
  if (isDatabaseHost(value)) return { name, ...parseDatabaseHost(option, value, project) };
  const host = typeof value === "function" ? { handler: value } : value;
  const isStandIn = "handler" in Object(host);
  const fields = programFields(option, host, [
    ...(isStandIn ? standInKeys : programKeys),
    "restart",
    "faults",
  ]);
  const common = {
    ...programOf(option, fields, project),
    name,
    restart: flagOf(`${option}.restart`, fields["restart"] ?? false),
    isSpared: !flagOf(`${option}.faults`, fields["faults"] ?? !isStandIn),
  };
  if (!isStandIn) return { ...common, entry: entryOf(option, fields["entry"], project) };
  const { handler, state = {}, ports = [80, 443] } = fields;
  if (typeof handler !== "function") throw invalid(`${option}.handler`, "a function", handler);
  const standIn = {
    ports: listOf(`${option}.ports`, ports, (element, port) => integerOf(element, port, 1, 65_535)),
    state: cloneable(`${option}.state`, state),
  };
  // The service's preloads are not meant for a stand-in.
  const { NODE_OPTIONS: _, ...env } = common.env;
  return { ...common, env, standIn, ...(await functionModule(option, handler, project.file)) };
}

export async function parseClient(
  option: "client" | "setup",
  value: unknown,
  project: Project,
): Promise<ClientPlan> {
  if (value === undefined) throw invalid(option, "a function or the path of a module", value);
  const fields = programFields(option, value, programKeys);
  const { entry } = fields;
  const program = programOf(option, fields, project);
  if (typeof entry !== "function") return { ...program, entry: entryOf(option, entry, project) };
  return { ...program, ...(await functionModule(option, entry, project.file)) };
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

/** The option `alias`. */
export function parseAliases(value: unknown, project: Project): ProgramPlan["aliases"] {
  const targets = Object.entries(fieldsOf("alias", value)).map(([name, given]) => {
    const option = `alias["${name}"]`;
    if (/^[./]|^$/.test(name)) throw invalid("A key of alias", "the name of a package", name);
    const target = pathOf(option, given);
    if (target.startsWith(".") || path.isAbsolute(target))
      return [name, posixPath(entryOf(option, target, project))];
    const packageName = /^(@[^/]*\/)?[^/]*/.exec(target)?.[0] ?? "";
    if (findPackage(packageName, project.root) !== undefined) return [name, target];
    throw new OptionError(
      `${option} is not installed. Run \`npm install --save-dev ${packageName}\`, or name a file, such as "./stub.js".`,
    );
  });
  return targets.length === 0
    ? undefined
    : { root: posixPath(project.root), targets: Object.fromEntries(targets) };
}

export function isHostName(name: string): boolean {
  const hasValidLabels = name.split(".").every((label) => /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(label));
  // A URL takes a name that ends in a number for an IP address.
  return hasValidLabels && /(^|\.)[a-z][^.]*$/.test(name) && name.length <= hostNameCharsMax;
}

function checkHostName(name: string): void {
  if (!isHostName(name)) {
    throw new OptionError(
      `The host name "${name}" is invalid: use a DNS name in lowercase, such as "app" or "api.example.com", without a scheme or a port.`,
    );
  }
  if (/^(client|localhost|metadata\d*)$/.test(name))
    throw new OptionError(`The host name "${name}" is reserved: choose another one.`);
}

function programFields(option: string, value: unknown, known: readonly string[]): Fields {
  const isEntry = typeof value !== "object" || value instanceof URL;
  return isEntry ? { entry: value } : fieldsOf(option, value, known);
}

function programOf(
  option: string,
  fields: Fields,
  { root, env, aliases }: Project,
): Omit<ProgramPlan, "entry"> {
  const files = fieldsOf(`${option}.files`, fields["files"] ?? {});
  for (const [name, contents] of Object.entries(files)) {
    if (typeof contents !== "string" && !types.isUint8Array(contents))
      throw invalid(`${option}.files["${name}"]`, "a string or a Uint8Array", contents);
  }
  return {
    args: listOf(`${option}.args`, fields["args"] ?? [], checkedString),
    execArgv: listOf(`${option}.execArgv`, fields["execArgv"] ?? [], checkedString),
    env: { ...env, ...parseEnvironment(`${option}.env`, fields["env"] ?? {}) },
    cwd: path.posix.resolve(posixPath(root), posixPath(pathOf(`${option}.cwd`, fields["cwd"] ?? "/srv"))),
    ...(aliases && { aliases }),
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
