import { LogError } from "../../../core/base/errors.ts";
import type { LogEntry } from "../../../prod/clients/common/client-options.ts";
import type { LogClient } from "../../../prod/clients/log/log-client.ts";
import type { Notice, Page, TailBatch, TailEvent } from "../../page/api.ts";
import { backwards, type Readable } from "./backwards.ts";
import { bufferOf, named } from "./cells.ts";
import { latestRows, liveTail } from "./live-tail.ts";
import { groupOutages } from "./outages.ts";
import { changed, choose, linkTo, numberIn, type Visit } from "./pages.ts";
import { isForward, type Listed, recordsTable, rowOf, searchField, startField } from "./records.ts";

const head = ["Index", "Term", "Size", "Data"];
const listed = (visit: Visit, { index, term, data }: LogEntry): Listed => ({
  cursor: `${index}`,
  data,
  describe: () => ({ cells: [`${index}`, `${term}`], link: linkTo(visit, "entry", { index }) }),
});

function chooseLog(visit: Visit) {
  const logs = visit.snapshot.groups.filter(({ role }) => role === "log");
  return choose(visit, "log", logs, ({ name }) => name);
}

export const logOutages = (visit: Visit): readonly Notice[] => groupOutages(chooseLog(visit).chosen);

function logOf(visit: Visit) {
  const { chosen, tabs } = chooseLog(visit);
  return { client: visit.clients.log(chosen, visit.signal), tabs };
}

async function firstIndexOf(client: LogClient, signal: AbortSignal): Promise<number> {
  try {
    await client.get(0, { signal, linearizable: false });
  } catch (error) {
    const isAnswer = error instanceof LogError && /^(index-|internal-entry)/.test(error.code);
    if (!isAnswer) throw error;
    return error.firstIndex ?? 0;
  }
  return 0;
}

/** The clients' entries with indexes from `from` up to `to`. */
async function* entriesBetween(
  visit: Visit,
  client: LogClient,
  from: number,
  to: number,
): AsyncGenerator<Listed> {
  if (from >= to) return;
  for await (const entry of client.tail({ from, follow: false, signal: visit.signal })) {
    if (entry.index >= to) return;
    yield listed(visit, entry);
  }
}

const readable = (visit: Visit, client: LogClient): Readable<Listed> => ({
  between: (from, to) => entriesBetween(visit, client, from, to),
  bytesOf: ({ data }) => data.length,
});

export async function logPage(visit: Visit): Promise<Page> {
  const { signal, query } = visit;
  const { client, tabs: logs } = logOf(visit);
  const end = (await client.readIndex({ signal })) + 1;
  const first = await firstIndexOf(client, signal);
  const isTail = query["show"] !== "entries" && !isForward(visit);
  const listing = { ...visit, ...changed(visit, { show: "entries" }) };
  const page = {
    trail: [named("Log")],
    facts: [
      ["First index", first],
      ["Last index", end - 1],
    ] as const,
    tabs: [
      named("Live tail", isTail ? undefined : linkTo(visit, "log")),
      named("Entries", isTail ? changed(listing, {}) : undefined),
      ...logs.filter(({ link }) => link !== undefined).map((tab) => ({ ...tab, text: `Log ${tab.text}` })),
    ],
    fields: [searchField(listing, "Search the entries"), startField(listing, "from", "From index")],
  };
  if (isTail) return { ...page, tail: { head, link: linkTo(visit, "tail/log") }, tables: [] };
  async function* entries(): AsyncGenerator<Listed> {
    const log = readable(visit, client);
    yield* isForward(visit)
      ? log.between(Math.max(first, numberIn(visit, "from") ?? 0), end)
      : backwards(log, { first, end: Math.min(end, (numberIn(visit, "until") ?? end) + 1) });
  }
  return { ...page, tables: [await recordsTable(listing, { title: "Entries", head }, entries())] };
}

export async function entryPage(visit: Visit): Promise<Page> {
  const { index, term, data } = await logOf(visit).client.get(numberIn(visit, "index") ?? 0, {
    signal: visit.signal,
  });
  return {
    trail: [named("Log", linkTo(visit, "log", { from: index })), named(`${index}`)],
    facts: [
      ["Index", index],
      ["Term", term],
      ["Bytes", data.length],
    ],
    payload: bufferOf(data).toString("base64"),
    fileName: `entry-${index}`,
    isFixed: true,
    tables: [],
  };
}

/** Its cursor is the next index. */
export function logTail(visit: Visit): AsyncIterable<TailEvent> {
  const { signal } = visit;
  const { client } = logOf(visit);
  return liveTail(visit, {
    async latest(after, rowsMax): Promise<TailBatch> {
      const end = (await client.readIndex({ signal })) + 1;
      const first = await firstIndexOf(client, signal);
      const next = numberIn({ view: visit.view, query: { after: after ?? "" } }, "after") ?? first;
      const entries = backwards(readable(visit, client), { first: Math.max(first, next), end });
      const { rows, hasMore } = await latestRows(entries, rowsMax);
      return { rows, isAfterGap: hasMore || next < first, cursor: `${end}` };
    },
    async *follow(after): AsyncGenerator<TailBatch> {
      for await (const entry of client.tail({ from: Number(after), signal }))
        yield { rows: [rowOf(listed(visit, entry))], isAfterGap: false, cursor: `${entry.index + 1}` };
    },
  });
}
