import { compareDlsn, type Dlsn } from "../../core/stream/dlsn.ts";
import { isSegmentName } from "../../core/stream/segment.ts";
import { partition } from "../../core/stream/stream-name.ts";
import { StreamStore } from "../../core/stream/stream-store.ts";
import type { MetadataSession } from "../../inspect/collect/metadata-session.ts";
import type { Namespace } from "../../inspect/snapshot.ts";
import type { Cell, Page, RichCell, Table, TailEvent } from "../../page/console/api.ts";
import { CommandFault } from "../../prod/base/command-fault.ts";
import { formatDlsn, parseDlsn } from "../../prod/index.ts";
import type { StreamClient } from "../../prod/stream/stream-client.ts";
import { checkName } from "../../prod/stream/stream-input.ts";
import type { StreamRecord } from "../../prod/stream/stream-options.ts";
import { type Followed, liveTail, recentRows } from "./live-tail.ts";
import {
  changed,
  choose,
  dataCell,
  emptyText,
  filtered,
  filterField,
  linkTo,
  muted,
  named,
  pageOf,
  pageRows,
  rowOr,
  timeCell,
  type Visit,
} from "./pages.ts";

/** A visitor must not fence or close the ledger of a writer that has died. */
const confirmedRecords = { follow: false, recover: false } as const;
const head = ["Position", "Transaction id", "Data"];
const rowOf = ({ dlsn, txid, data }: StreamRecord): readonly Cell[] => [
  formatDlsn(dlsn),
  `${txid}`,
  dataCell(data),
];
const namespaceOf = (visit: Visit) =>
  choose(visit, "namespace", visit.snapshot.namespaces, ({ path }) => path);

function nameIn({ query }: Visit): string {
  const name = query["name"] ?? "";
  checkName(name);
  return name;
}

/** `Streams / orders / eu`. */
function trailOf(visit: Visit, name: string): readonly RichCell[] {
  const parts = name === "" ? [] : name.split("/");
  const below = (at: number) =>
    at === parts.length
      ? undefined
      : linkTo(visit, "streams", { name: parts.slice(0, at).join("/") || undefined });
  return [named("Streams", below(0)), ...parts.map((part, at) => named(part, below(at + 1)))];
}

/** Lists one level of names, like a directory: finding every nested stream would take a request for each. */
export async function streamsPage(visit: Visit): Promise<Page> {
  const { clients, signal, query } = visit;
  const { chosen, tabs } = namespaceOf(visit);
  const session = await clients.metadata(chosen.metadata, signal);
  const parent = "name" in query ? nameIn(visit) : "";
  const prefix = parent === "" ? "" : `${parent}/`;
  const path = `${chosen.path}/${parent}`.replace(/\/$/, "");
  const all = await clients.list(`streams ${chosen.metadata} ${path}`, async () =>
    ((await session.children(path)) ?? []).filter((name) => !name.startsWith(".") && name !== partition),
  );
  const { items, paging } = pageOf(visit, filtered(visit, all));
  const describe = async (name: string): Promise<readonly Cell[]> => {
    const base = `${chosen.path}/${name}`;
    const [own, segments, lock] = await Promise.all(
      [base, `${base}/${partition}/ledgers`, `${base}/${partition}/lock`].map((path) => session.stat(path)),
    );
    const nested = (own?.childrenCount ?? 0) - (segments === undefined ? 0 : 1);
    const folder = linkTo(visit, "streams", { name });
    const inner = nested > 0 ? named(`${nested} below`, folder) : "";
    if (segments === undefined) return [named(`${name}/`, folder), "", "", "", inner];
    const writer: Cell = lock?.childrenCount ? { text: "yes", style: "good" } : muted("no");
    return [
      named(name, linkTo(visit, "stream", { name })),
      segments.childrenCount,
      writer,
      timeCell(own?.createdAt),
      inner,
    ];
  };
  const rows = await Promise.all(items.map((name) => describe(prefix + name)));
  const empty = emptyText(visit, "There are no streams.");
  const table = {
    title: "Streams",
    head: ["Stream", "Segments", "Has a writer", "Created", "Nested"],
    rows,
    empty,
    paging,
  };
  return {
    trail: trailOf(visit, parent),
    tabs,
    field: filterField(visit, "Filter by name"),
    tables: [table],
  };
}

export async function streamPage(visit: Visit): Promise<Page> {
  const { clients, signal, query } = visit;
  const { chosen } = namespaceOf(visit);
  const name = nameIn(visit);
  const session = await clients.metadata(chosen.metadata, signal);
  if ((await session.stat(`${chosen.path}/${name}/${partition}`)) === undefined)
    throw new CommandFault("no-such-stream", `There is no stream ${name}.`);
  const shown = query["show"] ?? "tail";
  const tab = (text: string, show: string): RichCell =>
    named(text, show === shown ? undefined : linkTo(visit, "stream", { name, show }));
  const page = {
    trail: trailOf(visit, name),
    tabs: [tab("Live tail", "tail"), tab("Records", "records"), tab("Segments", "segments")],
    field: {
      label: "Go to position",
      name: "from",
      link: linkTo(visit, "stream", { name, show: "records", from: query["from"] }),
    },
  };
  if (shown === "records") return { ...page, tables: [await recordsTable(visit, chosen, name)] };
  if (shown === "segments") return { ...page, tables: [await segmentsTable(visit, session, chosen, name)] };
  return { ...page, tail: { head, link: linkTo(visit, "tail/stream", { name }) }, tables: [] };
}

async function recordsTable(visit: Visit, namespace: Namespace, name: string): Promise<Table> {
  const { clients, signal, query } = visit;
  const from = query["from"] === undefined ? "start" : parseDlsn(query["from"]);
  const rows: (readonly Cell[])[] = [];
  let next: Dlsn | undefined;
  for await (const record of clients
    .stream(namespace, signal)
    .tail(name, { from, ...confirmedRecords, signal })) {
    if (rows.length === pageRows) next = record.dlsn;
    if (next !== undefined) break;
    rows.push(rowOf(record));
  }
  const steps = [
    { text: "First", link: from === "start" ? undefined : changed(visit, { from: undefined }) },
    { text: "Next", link: next && changed(visit, { from: formatDlsn(next) }) },
  ];
  const text = rows.length === 0 ? "" : `${rows[0]?.[0]} to ${rows.at(-1)?.[0]}`;
  return { title: "Records", head, rows, empty: "There are no records here.", paging: { text, steps } };
}

async function segmentsTable(
  visit: Visit,
  session: MetadataSession,
  namespace: Namespace,
  name: string,
): Promise<Table> {
  const store = new StreamStore(session.port, namespace.path);
  const sequenceOf = (znode: string): number => Number(znode.split("_").at(-1));
  const all = ((await session.children(`${store.pathOf(name)}/ledgers`)) ?? []).filter(isSegmentName);
  const { items, paging } = pageOf(
    visit,
    all.sort((a, b) => sequenceOf(b) - sequenceOf(a)),
  );
  const describe = async (znode: string): Promise<readonly Cell[]> => {
    const segment = await session.run(store.segment(name, znode));
    if (segment === undefined) return [muted("just completed or deleted")];
    const { ledgerId, completed, truncation } = segment;
    const state =
      truncation === "active" ? "completed" : truncation === "partially" ? "partly truncated" : truncation;
    const ledger = namespace.root && linkTo(visit, "ledger", { in: namespace.root, id: `${ledgerId}` });
    return [
      completed === undefined ? { text: "in progress", style: "good" } : state,
      named(`${ledgerId}`, ledger || undefined),
      completed?.records ?? "",
      timeCell(completed?.at),
    ];
  };
  const first = (znode: string): Cell =>
    named(
      `${sequenceOf(znode)}`,
      linkTo(visit, "stream", { name, show: "records", from: `${sequenceOf(znode)}:0:0` }),
    );
  const rows = await Promise.all(items.map((znode) => rowOr(first(znode), describe(znode))));
  const empty = "Nothing has been written yet.";
  return {
    title: "Segments",
    head: ["Segment", "State", "Ledger", "Records", "Completed"],
    rows,
    empty,
    paging,
  };
}

export function streamTail(visit: Visit): AsyncIterable<TailEvent> {
  const { clients, signal } = visit;
  const name = nameIn(visit);
  const client = clients.stream(namespaceOf(visit).chosen, signal);
  return liveTail(() => endOf(client, name, signal), signal);
}

async function endOf(client: StreamClient, name: string, signal: AbortSignal): Promise<Followed> {
  let last: Dlsn | undefined;
  for await (const { dlsn } of client.tail(name, { from: "last", ...confirmedRecords, signal })) last = dlsn;
  const recent: (readonly Cell[])[] = [];
  if (last !== undefined) {
    // Positions are not consecutive, and every other entry may be a control entry.
    const from = { segment: last.segment, entryId: Math.max(0, last.entryId - 2 * recentRows), slot: 0 };
    for await (const record of client.tail(name, { from, ...confirmedRecords, signal })) {
      if (recent.push(rowOf(record)) > recentRows) recent.shift();
      if (compareDlsn(record.dlsn, last) >= 0) break;
    }
  }
  async function* later(): AsyncGenerator<readonly Cell[]> {
    for await (const record of client.tail(name, { after: last, signal })) yield rowOf(record);
  }
  return { recent, later: later() };
}
