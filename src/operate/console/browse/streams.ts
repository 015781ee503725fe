import { compareDlsn } from "../../../core/stream/dlsn.ts";
import { StreamFault } from "../../../core/stream/fault.ts";
import { sequenceOfName } from "../../../core/stream/segment.ts";
import { partition } from "../../../core/stream/stream-name.ts";
import { checkName } from "../../../prod/clients/streams/stream-input.ts";
import { formatDlsn, parseDlsn } from "../../../prod/index.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import type { Namespace } from "../../inspect/snapshot.ts";
import type { Cell, Notice, Page, RichCell, Table, TailEvent } from "../../page/api.ts";
import { bufferOf, muted, named, sizeCell, timeCell } from "./cells.ts";
import { liveTail } from "./live-tail.ts";
import { namespaceOutages } from "./outages.ts";
import {
  changed,
  choose,
  emptyText,
  filtered,
  filterField,
  linkTo,
  pageOf,
  rowOr,
  tabsOf,
  type Visit,
} from "./pages.ts";
import { recordsTable, searchField, startField } from "./records.ts";
import { figureNames, StreamFigures, timeOfTxid } from "./stream-figures.ts";
import { recordHead, StreamRecords } from "./stream-records.ts";

const namespaceOf = (visit: Visit) =>
  choose(visit, "namespace", visit.snapshot.namespaces, ({ path }) => path);

export const streamOutages = (visit: Visit): readonly Notice[] =>
  namespaceOutages(namespaceOf(visit).chosen, visit.snapshot);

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
  const figures = new StreamFigures(visit, session, chosen);
  const describe = async (name: string): Promise<readonly Cell[]> => {
    const base = `${chosen.path}/${name}`;
    const [own, segments, lock] = await Promise.all(
      [base, `${base}/${partition}/ledgers`, `${base}/${partition}/lock`].map((path) => session.stat(path)),
    );
    const nested = (own?.childrenCount ?? 0) - (segments === undefined ? 0 : 1);
    const folder = linkTo(visit, "streams", { name });
    const inner = nested > 0 ? { text: `${nested} below`, link: folder } : "";
    if (segments === undefined)
      return [named(`${name}/`, folder), ...figureNames.map(() => ""), "", "", inner];
    const writer: Cell = lock?.childrenCount ? { text: "yes", style: "good" } : muted("no");
    const rest = figures.cells(name).then((cells) => [...cells, segments.childrenCount, writer, inner]);
    return await rowOr(named(name, linkTo(visit, "stream", { name })), rest);
  };
  const rows = await Promise.all(items.map((name) => describe(prefix + name)));
  const empty = emptyText(visit, "There are no streams.");
  const table = {
    title: "Streams",
    head: ["Stream", ...figureNames, "Segments", "Writer", "Nested"],
    rows,
    empty,
    paging,
  };
  return {
    trail: trailOf(visit, parent),
    tabs,
    fields: [filterField(visit, "Filter by name")],
    tables: [table],
  };
}

async function streamOf(visit: Visit) {
  const { clients, signal } = visit;
  const { chosen: namespace } = namespaceOf(visit);
  const name = nameIn(visit);
  const session = await clients.metadata(namespace.metadata, signal);
  const stat = await session.stat(`${namespace.path}/${name}/${partition}`);
  if (stat === undefined) throw new CommandFault("no-such-stream", `There is no stream ${name}.`);
  const figures = new StreamFigures(visit, session, namespace);
  const records = new StreamRecords(visit, clients.stream(namespace, signal), figures, {
    name,
    createdAt: stat.createdAt,
  });
  return { namespace, name, stat, figures, records };
}

export async function streamPage(visit: Visit): Promise<Page> {
  const { namespace, name, stat, figures, records } = await streamOf(visit);
  const shown = visit.query["show"] ?? "tail";
  const titles = { tail: "Live tail", records: "Records", segments: "Segments" };
  const cells = await rowOr(timeCell(stat.createdAt), figures.cells(name));
  const page = {
    trail: trailOf(visit, name),
    facts: ["Created", ...figureNames].map((label, at) => [label, cells[at] ?? ""] as const),
    tabs: tabsOf(linkTo(visit, "stream", { name }), shown, titles),
  };
  if (shown === "segments")
    return { ...page, tables: [await segmentsTable(visit, figures, namespace, name)] };
  const listing = changed(visit, { show: "records" });
  const fields = [
    searchField(listing, "Search the records"),
    startField(listing, "from", "From position"),
    startField(listing, "time", "From time"),
  ];
  if (shown !== "records")
    return {
      ...page,
      fields,
      tail: { head: recordHead, link: linkTo(visit, "tail/stream", { name }) },
      tables: [],
    };
  return {
    ...page,
    fields,
    tables: [await recordsTable(visit, { title: "Records", head: recordHead }, records.selected())],
  };
}

export async function recordPage(visit: Visit): Promise<Page> {
  const { name, records } = await streamOf(visit);
  const { position = "" } = visit.query;
  const dlsn = parseDlsn(position);
  const record = await records.first(dlsn).catch((error: unknown) => {
    if (error instanceof StreamFault && error.code === "records-deleted")
      throw new CommandFault(
        "no-such-record",
        `The stream ${name} has no record at ${position}: its oldest position is ${formatDlsn(error.oldest ?? dlsn)}.`,
      );
    throw error;
  });
  if (record === undefined || compareDlsn(record.dlsn, dlsn) !== 0)
    throw new CommandFault("no-such-record", `The stream ${name} has no record at ${position}.`);
  const { txid, data } = record;
  const stream = named(name, linkTo(visit, "stream", { name, show: "records", from: position }));
  return {
    trail: [named("Streams", linkTo(visit, "streams")), stream, named(position)],
    facts: [
      ["Time", timeCell(timeOfTxid(txid))],
      ["Transaction id", `${txid}`],
      ["Bytes", data.length],
    ],
    payload: bufferOf(data).toString("base64"),
    fileName: `${name}-${position}`,
    isFixed: true,
    tables: [],
  };
}

async function segmentsTable(
  visit: Visit,
  figures: StreamFigures,
  namespace: Namespace,
  name: string,
): Promise<Table> {
  const { items, paging } = pageOf(visit, await figures.segmentNames(name));
  const describe = async (znode: string): Promise<readonly Cell[]> => {
    const segment = await figures.segment(name, znode);
    if (segment === undefined) return [muted("just completed or deleted")];
    const { records = "", bytes } = await figures.measure(segment);
    const { ledgerId, completed, truncation } = segment;
    const state =
      truncation === "active" ? "completed" : truncation === "partially" ? "partly truncated" : truncation;
    const ledger = namespace.root && linkTo(visit, "ledger", { in: namespace.root, id: `${ledgerId}` });
    return [
      completed === undefined ? { text: "in progress", style: "good" } : state,
      named(`${ledgerId}`, ledger || undefined),
      records,
      bytes === undefined ? "" : sizeCell(bytes),
      timeCell(completed?.at),
    ];
  };
  const first = (znode: string): Cell =>
    named(
      `${sequenceOfName(znode)}`,
      linkTo(visit, "stream", { name, show: "records", from: `${sequenceOfName(znode)}:0:0` }),
    );
  const rows = await Promise.all(items.map((znode) => rowOr(first(znode), describe(znode))));
  const empty = "Nothing has been written yet.";
  return {
    title: "Segments",
    head: ["Segment", "State", "Ledger", "Records", "Size", "Completed"],
    rows,
    empty,
    paging,
  };
}

export async function* streamTail(visit: Visit): AsyncGenerator<TailEvent> {
  const { records } = await streamOf(visit);
  yield* liveTail(visit, records);
}
