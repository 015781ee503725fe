import type { Task } from "../../../core/base/task.ts";
import type { Quorums } from "../../../core/ledger/client/schedule.ts";
import { layoutOf } from "../../../core/ledger/metadata/ledger-path.ts";
import { LedgerStore, type VersionedMetadata } from "../../../core/ledger/metadata/ledger-store.ts";
import { auditedUpTo } from "../../../core/ledger/repair/audit-record.ts";
import { findForRepair } from "../../../core/ledger/repair/unreadable.ts";
import { promisedTask } from "../../../prod/platform/process/promised.ts";
import { awaited } from "../../../prod/servers/bookie/cluster-tools.ts";
import type { Placement } from "../snapshot.ts";
import type { MetadataSession } from "./metadata-session.ts";

const readsInFlightMax = 500;

/** Unlike `readLayout`, this never writes. */
export async function openStore(session: MetadataSession, root: string): Promise<LedgerStore> {
  const stored = await session.get(`${root}/LAYOUT`);
  const layout = stored === undefined ? "hierarchical" : layoutOf(new TextDecoder().decode(stored.data));
  return new LedgerStore(session.port, root, layout);
}

/** Reads the metadata of every ledger. @throws if any is unreadable: its bookies would be unknown. */
export async function readPlacements(session: MetadataSession, root: string): Promise<readonly Placement[]> {
  const store = await openStore(session, root);
  const audited = await session.run(auditedUpTo(session.port, root));
  const placements = new Map<string, Placement>();
  const note = (ledgerId: bigint, { metadata, modifiedIn }: VersionedMetadata): void => {
    const { ensembleSize, writeQuorumSize, ackQuorumSize, fragments } = metadata;
    const isClosed = metadata.state === "CLOSED";
    if (isClosed && metadata.lastEntryId < 0) return;
    const settled = isClosed && modifiedIn !== undefined && modifiedIn <= audited ? "audited" : "settled";
    for (const [at, { bookies }] of fragments.entries()) {
      const state = !isClosed && at === fragments.length - 1 ? "open" : settled;
      const key = [state, writeQuorumSize, ackQuorumSize, ...bookies].join(" ");
      if (placements.has(key)) continue;
      placements.set(key, {
        ensembleSize,
        writeQuorumSize,
        ackQuorumSize,
        bookies,
        state,
        ledgerId: `${ledgerId}`,
      });
    }
  };
  const read = async (ledgerId: bigint): Promise<void> => {
    const found = await session.run(findForRepair(store, ledgerId));
    if (found !== undefined) note(ledgerId, found);
  };
  function* readAll(ids: readonly bigint[]): Task<void> {
    for (let at = 0; at < ids.length; at += readsInFlightMax)
      yield* awaited(Promise.all(ids.slice(at, at + readsInFlightMax).map(read)).then(() => undefined));
  }
  await promisedTask(store.list(readAll));
  return [...placements.values()];
}

/** The quorums of the ledger with the highest id; undefined without one. It takes a request per 10,000 ledgers. */
export async function readLatestQuorums(
  session: MetadataSession,
  root: string,
): Promise<Quorums | undefined> {
  const store = await openStore(session, root);
  let latest = -1n;
  // biome-ignore lint/correctness/useYield: the listing takes a task
  function* note(ids: readonly bigint[]): Task<void> {
    for (const id of ids) if (id > latest) latest = id;
  }
  await session.run(store.list(note));
  const found = latest < 0n ? undefined : await session.run(findForRepair(store, latest));
  if (found === undefined) return undefined;
  const { ensembleSize, writeQuorumSize, ackQuorumSize } = found.metadata;
  return { ensembleSize, writeQuorumSize, ackQuorumSize };
}
