import { leaseTimeout } from "../../core/backup/lease.ts";
import { freshnessOf, type Manifest } from "../../core/backup/manifest.ts";
import { LogError } from "../../core/base/errors.ts";
import { second } from "../../core/base/units.ts";
import { describeEntries } from "../../core/storage/entry-range.ts";
import { bytesText, counted } from "../../operate/inspect/diagnose/wording.ts";
import type { BackupProgress } from "../../prod/maintenance/backup/directory.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import type { ClientRun } from "../client/run.ts";
import { printError } from "../command/report.ts";
import { table } from "../log/log-output.ts";

/** Runs long work with a progress line. Ctrl-C stops it at its next step. */
export async function withProgress<T>(
  run: ClientRun,
  work: (progress: BackupProgress) => Promise<T>,
): Promise<T> {
  const done = { verified: 0, copied: 0 };
  const line = new ProgressLine(
    () => `${bytesText(done.verified)} verified, ${bytesText(done.copied)} copied`,
  );
  let hasWaited = false;
  const progress: BackupProgress = (step, bytes) => {
    if (run.signal.aborted) throw new LogError("cancelled", "interrupted");
    if (step !== "waiting") done[step] += bytes;
    else if (!hasWaited) {
      hasWaited = true;
      printError(
        `The directory is locked. The lock expires if its owner is silent for ${leaseTimeout / second} s.`,
      );
    }
  };
  try {
    return await run.limit("reads", work(progress), Number.POSITIVE_INFINITY);
  } finally {
    line.stop();
  }
}

export interface Summary {
  /** For `--json`. */
  readonly fields: object;
  readonly text: string;
  readonly warnings: readonly string[];
}

export function printWarnings({ warnings }: Summary): void {
  for (const warning of warnings) printError(`Warning: ${escapeControls(warning)}.`);
}

/** Why a backup is incomplete; undefined if it is whole. */
export function omissionOf({ contents }: Manifest): string | undefined {
  if (contents.kind === "log")
    return (
      contents.lacks &&
      `the backup lacks ${describeEntries([contents.lacks])}, because no member has some or all of them`
    );
  if (contents.kind === "values" || !contents.acls?.incomplete) return undefined;
  return `the ACLs of ${counted(contents.acls.incomplete, "znode")} could be read only in part, or not at all. Set them again after a restore, or back up with a --login that may change them`;
}

function contentsText({ contents }: Manifest): string {
  if (contents.kind === "log") return `entries ${contents.first} to ${contents.last}`;
  if (contents.kind === "values") return counted(contents.values, "key-value pair");
  return `${counted(contents.streams, "stream")}, ${counted(contents.ledgers, "ledger")}`;
}

/** One row for each generation. */
export function generationsTable(generations: readonly Manifest[]): string {
  const rows = generations.map((one) => {
    const flaws = [freshnessOf(one).doubt && "stale", omissionOf(one) && "incomplete"].filter(Boolean);
    return [
      String(one.generation),
      new Date(one.startedAtMs).toISOString(),
      contentsText(one),
      bytesText(one.bytes),
      flaws.join(", ") || "whole",
    ];
  });
  return table(["GENERATION", "STARTED", "CONTENTS", "SIZE", "STATE"], rows);
}

/** What a backup holds, and how current it is. */
export function summaryOf(manifest: Manifest): Summary {
  const { contents, startedAtMs, generation, bytes } = manifest;
  const { asOfMs, doubt } = freshnessOf(manifest);
  const asOf = asOfMs === undefined ? null : new Date(asOfMs).toISOString();
  const warnings = doubt === undefined ? [] : [`the backup may lack acknowledged entries, because ${doubt}`];
  const omission = omissionOf(manifest);
  if (omission !== undefined) warnings.push(omission);
  const startedAt = new Date(startedAtMs).toISOString();
  const common = { startedAt, asOf, current: doubt === undefined, warnings, generation, bytes };
  const tail = `(${bytesText(bytes)})${asOf === null ? ", which may be stale" : ` as of ${asOf}`}`;
  if (contents.kind === "values")
    return { fields: { ...contents, ...common }, text: `${contentsText(manifest)} ${tail}`, warnings };
  if (contents.kind === "log") {
    const { kind, group, node, first, last } = contents;
    return {
      fields: { kind, group, node, first, last, ...common },
      text: `entries ${first} to ${last} of group ${group} ${tail}`,
      warnings,
    };
  }
  const { kind, root, namespaces, excluded = [], streams, ledgers, entries } = contents;
  return {
    fields: {
      kind,
      root,
      namespaces: namespaces.map(({ path }) => path),
      excluded,
      streams,
      ledgers,
      entries,
      ...common,
    },
    text: `${counted(streams, "stream")} and ${counted(ledgers, "ledger")} ${tail}${excluded.length > 0 ? `, without the streams of ${escapeControls(excluded.join(", "))}` : ""}`,
    warnings,
  };
}
