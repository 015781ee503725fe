import type { Task } from "../../../core/base/task.ts";
import { positionInWriteSet } from "../../../core/ledger/client/schedule.ts";
import type { LedgerMetadata } from "../../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdMax } from "../../../core/ledger/metadata/ledger-path.ts";
import { type Has, type Share, shareOf } from "../../../core/ledger/repair/copies.ts";
import { findForRepair } from "../../../core/ledger/repair/unreadable.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import { openStore } from "../../inspect/collect/placements.ts";
import type { Cell, Page } from "../../page/api.ts";
import { count, dataCell, named, sizeCell, timeCell } from "./cells.ts";
import { LedgerBookies } from "./ledger-bookies.ts";
import { choose, emptyText, filtered, filterField, linkTo, pageOf, rowOr, type Visit } from "./pages.ts";

/** Of a longer fragment, only the latest entries are compared. */
const comparedMax = 1_000_000;

const states = { OPEN: "open", IN_RECOVERY: "in recovery", CLOSED: "closed" } as const;
const quorumsOf = (metadata: LedgerMetadata): string =>
  `${metadata.ensembleSize} / ${metadata.writeQuorumSize} / ${metadata.ackQuorumSize}`;

async function clusterOf(visit: Visit) {
  const { chosen, tabs } = choose(visit, "bookie cluster", visit.snapshot.bookieClusters, ({ root }) => root);
  const session = await visit.clients.metadata(chosen.metadata, visit.signal);
  const store = await openStore(session, chosen.root);
  const read = async (id: bigint): Promise<LedgerMetadata> => {
    const found = await session.run(findForRepair(store, id));
    if (found === undefined) throw new CommandFault("no-such-ledger", `There is no ledger ${id}.`);
    return found.metadata;
  };
  return { cluster: chosen, tabs, session, store, read };
}

export async function ledgersPage(visit: Visit): Promise<Page> {
  const { cluster, tabs, session, store, read } = await clusterOf(visit);
  const all = await visit.clients.list(`ledgers ${cluster.metadata} ${cluster.root}`, async () => {
    const ids: string[] = [];
    // biome-ignore lint/correctness/useYield: the listing takes a task
    function* add(batch: readonly bigint[]): Task<void> {
      for (const id of batch) ids.push(`${id}`);
    }
    await session.run(store.list(add));
    return ids.reverse();
  });
  const { items, paging } = pageOf(visit, filtered(visit, all));
  const describe = async (id: string): Promise<readonly Cell[]> => {
    const metadata = await read(BigInt(id));
    const { state, fragments } = metadata;
    const { last, bytes } = await new LedgerBookies(visit, cluster, BigInt(id)).end(metadata);
    const bookies = [...new Set(fragments.flatMap((fragment) => fragment.bookies))];
    const absent = bookies.filter(
      (bookie) => !cluster.servers.some((server) => server.name === bookie && server.report),
    );
    return [
      states[state],
      ...(bytes === undefined ? ["", ""] : [last + 1, sizeCell(bytes)]),
      quorumsOf(metadata),
      {
        text: `${bookies.length - absent.length} of ${bookies.length} up`,
        style: absent.length > 0 ? "bad" : undefined,
      },
    ];
  };
  const rows = await Promise.all(
    items.map((id) => rowOr(named(id, linkTo(visit, "ledger", { id })), describe(id))),
  );
  const head = ["Ledger", "State", "Entries", "Size", "Ensemble / write / ack", "Bookies"];
  const table = { title: "Ledgers", head, rows, empty: emptyText(visit, "There are no ledgers."), paging };
  return { trail: [named("Ledgers")], tabs, fields: [filterField(visit, "Filter by id")], tables: [table] };
}

/** It shows neither the ledger's password nor its entries, which need that password. */
export async function ledgerPage(visit: Visit): Promise<Page> {
  const text = visit.query["id"] ?? "";
  if (!/^\d{1,19}$/.test(text) || BigInt(text) > ledgerIdMax)
    throw new CommandFault("bad-arguments", "That is not the id of a ledger.");
  const ledgerId = BigInt(text);
  const { cluster, read } = await clusterOf(visit);
  const metadata = await read(ledgerId);
  const { state, fragments } = metadata;
  const bookies = new LedgerBookies(visit, cluster, ledgerId);
  const { last, bytes } = await bookies.end(metadata);
  const places = fragments.flatMap((fragment, at) =>
    fragment.bookies.map((bookie, index) => ({ bookie, at, index })),
  );
  const { items, paging } = pageOf(visit, places);
  const rows = items.map(async ({ bookie, at, index }): Promise<readonly Cell[]> => {
    const share = shareOf(metadata, at, index, last);
    const range = share.last < share.first ? "none" : `${count(share.first)} to ${count(share.last)}`;
    return [range, named(bookie), copiesCell(metadata, share, await bookies.entriesOn(bookie))];
  });
  return {
    trail: [named("Ledgers", linkTo(visit, "ledgers")), named(`${ledgerId}`)],
    facts: [
      ["State", states[state]],
      [state === "CLOSED" ? "Entries" : "Confirmed entries", last + 1],
      ...(bytes === undefined ? [] : [["Size", sizeCell(bytes)] as const]),
      ["Ensemble / write quorum / ack quorum", quorumsOf(metadata)],
      ["Digest", metadata.digestType ?? "unknown"],
      ...(metadata.createdAt ? [["Created", timeCell(metadata.createdAt)] as const] : []),
      ...[...metadata.customMetadata]
        .slice(0, 20)
        .map(([key, value]) => [named(key).text, dataCell(value)] as const),
    ],
    tables: [
      {
        title: "Copies",
        head: ["Entries", "Bookie", "Stored"],
        rows: await Promise.all(rows),
        empty: "",
        paging,
      },
    ],
  };
}

function copiesCell(metadata: LedgerMetadata, { first, last, index }: Share, has: Has | string): Cell {
  if (typeof has === "string") return { text: has, style: "bad" };
  const from = Math.max(first, last + 1 - comparedMax);
  let [expected, stored] = [0, 0];
  for (let entryId = from; entryId <= last; entryId++) {
    if (positionInWriteSet(metadata, entryId, index) < 0) continue;
    expected += 1;
    if (has(entryId)) stored += 1;
  }
  const text = `${count(stored)} of ${from > first ? "the latest " : ""}${count(expected)}`;
  return { text, style: stored === expected ? "good" : "bad" };
}
