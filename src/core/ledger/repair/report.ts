import { type Task, wait } from "../../base/task.ts";
import { anyVersion, isMetadataFault, type Metadata, type Znode, type ZnodeStat } from "../../io/metadata.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

/** The ephemeral znode of the elected auditor. It holds the bookie's id. */
export const auditorPath = "underreplication/repairer";
/** One line: `formatVersion epoch lacking`. */
const reportPath = "underreplication/report";

/** The result of a repair round, which the elected auditor publishes for all bookies. */
export interface RepairReport {
  /** The membership epoch in which the round began. The report is invalid in any other epoch. */
  readonly epoch: string;
  /** Under-replicated ledgers. */
  readonly lacking: number;
}

/** @returns undefined when there is no report, or none in a format that this version reads. */
export function* readReport(metadata: Metadata, root: string): Task<RepairReport | undefined> {
  const found = yield* unlessMissing<Znode>((done) => metadata.get(`${root}/${reportPath}`, done));
  if (found === undefined) return undefined;
  const [, epoch, lacking] = /^1 (\S+) (\d{1,15})$/.exec(new TextDecoder().decode(found.data)) ?? [];
  return epoch === undefined ? undefined : { epoch, lacking: Number(lacking) };
}

export function* writeReport(metadata: Metadata, root: string, { epoch, lacking }: RepairReport): Task<void> {
  const data = new TextEncoder().encode(`1 ${epoch} ${lacking}`);
  try {
    yield* wait<ZnodeStat>((done) => metadata.set(`${root}/${reportPath}`, data, anyVersion, done));
  } catch (fault) {
    if (!isMetadataFault(fault, "no-node")) throw fault;
    yield* createBelow(metadata, root, reportPath, data, "persistent");
  }
}
