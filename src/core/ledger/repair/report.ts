import { type Task, wait } from "../../base/task.ts";
import { anyVersion, isMetadataFault, type Metadata, type Znode, type ZnodeStat } from "../../io/metadata.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

/** The ephemeral znode of the elected auditor. It holds the bookie's id. */
export const auditorPath = "underreplication/repairer";
/** One line: `formatVersion epoch lacking`. */
const reportPath = "underreplication/report";
/** The same for the unreadable ledgers, while some lack copies. Earlier versions accept no further field in the report. */
const unreadablePath = "underreplication/unreadable";

/** The result of a repair round, which the elected auditor publishes for all bookies. */
export interface RepairReport {
  /** The membership epoch in which the round began. The report is invalid in any other epoch. */
  readonly epoch: string;
  /** Under-replicated ledgers. */
  readonly lacking: number;
  /** Those of them that have an entry without a reachable copy. Undefined if the auditor does not count them. */
  readonly unreadable: number | undefined;
}

/** @returns undefined when there is no report, or none in a format that this version reads. */
export function* readReport(metadata: Metadata, root: string): Task<RepairReport | undefined> {
  const report = yield* readCount(metadata, `${root}/${reportPath}`);
  if (report === undefined) return undefined;
  const { epoch, count: lacking } = report;
  const found = lacking === 0 ? report : yield* readCount(metadata, `${root}/${unreadablePath}`);
  return { epoch, lacking, unreadable: found?.epoch === epoch ? found.count : undefined };
}

export function* writeReport(metadata: Metadata, root: string, report: RepairReport): Task<void> {
  const { epoch, lacking, unreadable = 0 } = report;
  if (lacking > 0) yield* writeCount(metadata, root, unreadablePath, { epoch, count: unreadable });
  yield* writeCount(metadata, root, reportPath, { epoch, count: lacking });
}

interface Count {
  readonly epoch: string;
  readonly count: number;
}

function* readCount(metadata: Metadata, path: string): Task<Count | undefined> {
  const found = yield* unlessMissing<Znode>((done) => metadata.get(path, done));
  if (found === undefined) return undefined;
  const [, epoch, count] = /^1 (\S+) (\d{1,15})$/.exec(new TextDecoder().decode(found.data)) ?? [];
  return epoch === undefined ? undefined : { epoch, count: Number(count) };
}

function* writeCount(metadata: Metadata, root: string, below: string, { epoch, count }: Count): Task<void> {
  const data = new TextEncoder().encode(`1 ${epoch} ${count}`);
  try {
    yield* wait<ZnodeStat>((done) => metadata.set(`${root}/${below}`, data, anyVersion, done));
  } catch (fault) {
    if (!isMetadataFault(fault, "no-node")) throw fault;
    yield* createBelow(metadata, root, below, data, "persistent");
  }
}
