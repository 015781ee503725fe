import * as fs from "node:fs";
import * as os from "node:os";
import { fullVersion } from "../../platform/process/commit.ts";
import type { DurationHistogram } from "../metrics/counters.ts";
import type { DiskReport, ServerReport, ServiceFacts, Traffic } from "./report.ts";

const dayMs = 86_400_000;

interface OwnServer extends Pick<ServerReport, "role" | "instance" | "notReady" | "notReadyCodes"> {
  /** When its certificate expires, in milliseconds since the Unix epoch. */
  readonly expiresAt: number | undefined;
}

/** The report of a server in this process, as JSON. */
export function ownReport(server: OwnServer, facts: ServiceFacts): string {
  const { role, notReady, expiresAt } = server;
  const report: ServerReport = {
    role,
    version: fullVersion,
    machine: os.hostname(),
    pid: process.pid,
    instance: server.instance,
    uptimeSeconds: Math.floor(process.uptime()),
    notReady,
    notReadyCodes: server.notReadyCodes,
    certificateDays: expiresAt === undefined ? undefined : Math.floor((expiresAt - Date.now()) / dayMs),
    ...facts,
  };
  return JSON.stringify(report);
}

/**
 * The fullest file system of these directories. Like `df`, it leaves out the blocks that are reserved for root.
 * @returns undefined if a directory is gone.
 */
export function diskReport(directories: readonly string[], stalledSeconds: number): DiskReport | undefined {
  try {
    const disks = directories.map((directory): DiskReport => {
      const { blocks, bfree, bavail, bsize } = fs.statfsSync(directory);
      return { totalBytes: (blocks - bfree + bavail) * bsize, freeBytes: bavail * bsize, stalledSeconds };
    });
    const freeShare = ({ totalBytes, freeBytes }: DiskReport): number =>
      totalBytes === 0 ? 1 : freeBytes / totalBytes;
    return disks.sort((a, b) => freeShare(a) - freeShare(b))[0];
  } catch {
    return undefined;
  }
}

export function trafficOf(operations: number, durations?: DurationHistogram): Traffic {
  return { operations, timed: durations?.count ?? 0, seconds: durations?.sum ?? 0 };
}
