import type { Manifest } from "../../core/backup/manifest.ts";
import { LogError } from "../../core/base/errors.ts";
import { bytesText, counted } from "../../operate/inspect/diagnose/wording.ts";
import type { BackupProgress } from "../../prod/backup/directory.ts";
import type { ClientRun } from "../client/run.ts";
import { ProgressLine } from "../command/progress-line.ts";

/** Runs long work with a progress line. Ctrl-C stops it at its next step. */
export async function withProgress<T>(
  run: ClientRun,
  work: (progress: BackupProgress) => Promise<T>,
): Promise<T> {
  const done = { verified: 0, copied: 0 };
  const line = new ProgressLine(
    () => `${bytesText(done.verified)} verified, ${bytesText(done.copied)} copied`,
  );
  const progress: BackupProgress = (step, bytes) => {
    if (run.signal.aborted) throw new LogError("cancelled", "interrupted");
    done[step] += bytes;
  };
  try {
    return await run.limit("reads", work(progress), Number.POSITIVE_INFINITY);
  } finally {
    line.stop();
  }
}

/** What a backup holds, as the fields of `--json` and as text. */
export function summaryOf({ contents, startedAtMs, generation, bytes }: Manifest): {
  readonly fields: object;
  readonly text: string;
} {
  const startedAt = new Date(startedAtMs).toISOString();
  const common = { startedAt, generation, bytes };
  const tail = `(${bytesText(bytes)}) as of ${startedAt}`;
  if (contents.kind === "log")
    return {
      fields: { ...contents, ...common },
      text: `entries ${contents.first} to ${contents.last} of group ${contents.group} ${tail}`,
    };
  const { kind, root, namespaces, streams, ledgers, entries } = contents;
  return {
    fields: {
      kind,
      root,
      namespaces: namespaces.map(({ path }) => path),
      streams,
      ledgers,
      entries,
      ...common,
    },
    text: `${counted(streams, "stream")} and ${counted(ledgers, "ledger")} ${tail}`,
  };
}
