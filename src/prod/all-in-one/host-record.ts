import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { replaceFileSync } from "../platform/ports/directory.ts";
import { type Host, hostsText, parseHosts } from "../platform/process/hosts.ts";
import { whyUnreadable } from "../platform/process/read-file.ts";
import { type ServiceName, serviceNames } from "../servers/one-machine/services.ts";

/** Marks a data directory of `quorumlog serve all`, and describes its last start. */
export interface HostRecord {
  readonly hosts: readonly Host[];
  readonly self: number;
  readonly services: readonly ServiceName[];
  /** A restore has begun to fill the directory, and has not finished. */
  readonly isRestoring: boolean;
}

export const recordName = "host.json";
const format = 1;

export function hasHostRecord(directory: string): boolean {
  return fs.existsSync(path.join(directory, recordName));
}

/** @throws LogError wrong-directory, wrong-version. */
export function readHostRecord(directory: string): HostRecord {
  const file = path.join(directory, recordName);
  let stored: { readonly [field: string]: unknown };
  try {
    stored = JSON.parse(fs.readFileSync(file, "utf8")) ?? {};
  } catch (error) {
    throw new LogError("wrong-directory", `cannot read ${file}: ${whyUnreadable(error as Error)}`);
  }
  if (typeof stored["format"] === "number" && stored["format"] > format)
    throw new LogError("wrong-version", `${file} has format ${stored["format"]}; this build reads ${format}`);
  const { self, services } = stored;
  const hosts = parseHosts(String(stored["hosts"] ?? ""));
  const hasServices = Array.isArray(services) && services.every((one) => serviceNames.includes(one));
  if (typeof self !== "number" || hosts?.[self] === undefined || !hasServices)
    throw new LogError(
      "wrong-directory",
      `${file} is corrupt: delete it, and start with the same hosts as before`,
    );
  return { hosts, self, services, isRestoring: stored["isRestoring"] === true };
}

export function writeHostRecord(directory: string, record: HostRecord): void {
  const text = `${JSON.stringify({ format, ...record, hosts: hostsText(record.hosts) })}\n`;
  const file = path.join(directory, recordName);
  // A restart must not need free disk space.
  if (!hasHostRecord(directory) || fs.readFileSync(file, "utf8") !== text) replaceFileSync(file, text, 0o644);
}

/** @throws LogError wrong-directory if a directory cannot serve at this position. */
export function checkHostRecord(directory: string, found: HostRecord, wanted: HostRecord): void {
  const refuse = (why: string): never => {
    throw new LogError("wrong-directory", `${directory} ${why}`);
  };
  const former = hostsText(found.hosts);
  if (found.isRestoring) refuse("holds an unfinished restore: run `quorumlog restore` again");
  if (found.hosts.length > wanted.hosts.length)
    refuse(`belongs to a cluster of three hosts: pass --hosts ${former}. To run it alone, restore a backup`);
  if (found.self !== wanted.self)
    refuse(
      `belongs to host ${found.self} of ${former}, but this machine is host ${wanted.self} now, counted from 0: keep its position in --hosts`,
    );
}
