import * as fs from "node:fs";
import * as os from "node:os";
import { version } from "../base/version.ts";
import type { DurationHistogram } from "../metrics/counters.ts";
import type { DiskReport, ServerReport, ServiceFacts, Traffic } from "./report.ts";

const dayMs = 86_400_000;

interface OwnServer extends Pick<ServerReport, "role" | "instance" | "notReady"> {
  /** When its certificate expires, in milliseconds since the Unix epoch. */
  readonly expiresAt: number | undefined;
}

/** The report of a server in this process, as JSON. */
export function ownReport(server: OwnServer, facts: ServiceFacts): string {
  const { role, notReady, expiresAt } = server;
  const report: ServerReport = {
    role,
    version,
    machine: os.hostname(),
    pid: process.pid,
    instance: server.instance,
    uptimeSeconds: Math.floor(process.uptime()),
    notReady,
    certificateDays: expiresAt === undefined ? undefined : Math.floor((expiresAt - Date.now()) / dayMs),
    ...facts,
  };
  return JSON.stringify(report);
}

/**
 * The sum over the file systems of these directories. Like `df`, it leaves out the blocks that are reserved for root.
 * @returns undefined if a directory is gone.
 */
export function diskReport(directories: readonly string[], stalledSeconds: number): DiskReport | undefined {
  const sum = { totalBytes: 0, freeBytes: 0, stalledSeconds };
  try {
    for (const directory of new Map(directories.map((one) => [fs.statSync(one).dev, one])).values()) {
      const { blocks, bfree, bavail, bsize } = fs.statfsSync(directory);
      sum.totalBytes += (blocks - bfree + bavail) * bsize;
      sum.freeBytes += bavail * bsize;
    }
    return sum;
  } catch {
    return undefined;
  }
}

export function trafficOf(operations: number, durations?: DurationHistogram): Traffic {
  return { operations, timed: durations?.count ?? 0, seconds: durations?.sum ?? 0 };
}
