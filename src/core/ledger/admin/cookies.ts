import { type Task, wait } from "../../base/task.ts";
import type { ZnodeStat } from "../../io/metadata.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import type { LedgerStore } from "../metadata/ledger-store.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

type Cluster = Pick<LedgerStore, "port" | "root">;

/** The bookies that have joined the cluster and were not decommissioned, running or not. */
export function* enrolledBookies({ port, root }: Cluster): Task<readonly BookieId[]> {
  return (yield* unlessMissing<readonly string[]>((done) => port.children(`${root}/cookies`, done))) ?? [];
}

/** The bookies that have never rewritten their cookie, as ours do. */
export function* apacheBookies(cluster: Cluster): Task<ReadonlySet<BookieId>> {
  const { port, root } = cluster;
  const found = new Set<BookieId>();
  for (const bookie of yield* enrolledBookies(cluster)) {
    const stat = yield* wait<ZnodeStat | undefined>((done) => port.exists(`${root}/cookies/${bookie}`, done));
    if (stat?.version === 0) found.add(bookie);
  }
  return found;
}
