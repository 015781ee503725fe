import { LogError } from "../../core/base/errors.ts";
import type { Cell, Page, TailEvent } from "../../page/console/api.ts";
import type { LogEntry } from "../../prod/client/client-options.ts";
import type { LogClient } from "../../prod/client/log-client.ts";
import { liveTail, recentRows } from "./live-tail.ts";
import {
  changed,
  choose,
  count,
  dataCell,
  linkTo,
  named,
  numberIn,
  pageRows,
  stepsOf,
  type Visit,
} from "./pages.ts";

const head = ["Index", "Term", "Data"];
const rowOf = ({ index, term, data }: LogEntry): readonly Cell[] => [`${index}`, `${term}`, dataCell(data)];

function logOf(visit: Visit) {
  const logs = visit.snapshot.groups.filter(({ role }) => role === "log");
  const { chosen, tabs } = choose(visit, "log", logs, ({ name }) => name);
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
async function rowsBetween(
  client: LogClient,
  from: number,
  to: number,
  signal: AbortSignal,
): Promise<(readonly Cell[])[]> {
  const rows: (readonly Cell[])[] = [];
  if (from >= to) return rows;
  for await (const entry of client.tail({ from, follow: false, signal })) {
    if (entry.index >= to) break;
    rows.push(rowOf(entry));
  }
  return rows;
}

export async function logPage(visit: Visit): Promise<Page> {
  const { signal } = visit;
  const { client, tabs: logs } = logOf(visit);
  const end = (await client.readIndex({ signal })) + 1;
  const first = await firstIndexOf(client, signal);
  const wanted = numberIn(visit, "from");
  const page = {
    trail: [named("Log")],
    tabs: [
      named("Live tail", wanted === undefined ? undefined : linkTo(visit, "log")),
      named(
        "Entries",
        wanted === undefined ? changed(visit, { from: Math.max(first, end - pageRows) }) : undefined,
      ),
      ...logs.filter(({ link }) => link !== undefined).map((tab) => ({ ...tab, text: `Log ${tab.text}` })),
    ],
    field: { label: "Go to index", name: "from", link: changed(visit, {}) },
  };
  if (wanted === undefined) return { ...page, tail: { head, link: linkTo(visit, "tail/log") }, tables: [] };
  const from = Math.max(first, wanted < end ? wanted : end - pageRows);
  const to = Math.min(end, from + pageRows);
  const table = {
    title: "Entries",
    head,
    rows: await rowsBetween(client, from, to, signal),
    empty: "There is no entry of a client here. Internal entries are not shown.",
    paging: {
      text: `${count(from)} to ${count(to - 1)}; the log holds ${count(first)} to ${count(end - 1)}`,
      steps: stepsOf(visit, "from", { first, from, to, end }),
    },
  };
  return { ...page, tables: [table] };
}

export function logTail(visit: Visit): AsyncIterable<TailEvent> {
  const { signal } = visit;
  const { client } = logOf(visit);
  return liveTail(async () => {
    const end = (await client.readIndex({ signal })) + 1;
    const from = Math.max(await firstIndexOf(client, signal), end - recentRows);
    async function* later(): AsyncGenerator<readonly Cell[]> {
      for await (const entry of client.tail({ from: end, signal })) yield rowOf(entry);
    }
    return { recent: await rowsBetween(client, from, end, signal), later: later() };
  }, signal);
}
