import * as fs from "node:fs";
import * as path from "node:path";
import type { Role } from "../../platform/process/roles.ts";
import type { ProxyOptions } from "../write-proxy/proxy-server.ts";

export type Settings = { readonly [key: string]: string | number };

/** A server of a cluster on this machine. It may run in its own process, or in this one. */
export type LocalServer = {
  /** Unique in the cluster, such as `log-n0`. Its files are named after it. */
  readonly name: string;
  /** The port for clients. */
  readonly port: number;
  /** The keys of its configuration file. */
  readonly settings: Settings;
} & (
  | { readonly role: Exclude<Role, "write-proxy"> }
  | { readonly role: "write-proxy"; readonly options: ProxyOptions }
);

/** Starts servers in parallel, and returns once all are serving. */
export type StartServers = (servers: readonly LocalServer[]) => Promise<void>;

/** Writes a server's configuration file. @returns its path. */
export function writeConfig(directory: string, { name, settings }: LocalServer): string {
  const file = path.join(directory, `${name}.conf`);
  const lines = Object.entries(settings).map(
    ([key, value]) => `${key}=${String(value).replaceAll("\\", "\\\\")}\n`,
  );
  const text = lines.join("");
  // A restart must not need free disk space.
  if (!fs.existsSync(file) || fs.readFileSync(file, "utf8") !== text) fs.writeFileSync(file, text);
  return file;
}
