import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import type { Cell, Page } from "../../page/api.ts";
import { bufferOf, muted, named, sizeCell, timeCell } from "./cells.ts";
import { choose, emptyText, filtered, filterField, linkTo, pageOf, rowOr, type Visit } from "./pages.ts";

export async function znodesPage(visit: Visit): Promise<Page> {
  const { snapshot, clients, signal, query } = visit;
  const ensembles = snapshot.groups.filter(({ role }) => role === "metadata");
  const { chosen, tabs } = choose(visit, "metadata service", ensembles, ({ name }) => name);
  const session = await clients.metadata(chosen.metadata, signal);
  const parts = (query["path"] ?? "").split("/").filter((part) => part !== "");
  const path = `/${parts.join("/")}`;
  const znode = await session.get(path);
  if (znode === undefined) throw new CommandFault("no-such-znode", `There is no znode ${path}.`);
  const all = await clients.list(
    `znodes ${chosen.metadata} ${path}`,
    async () => (await session.children(path)) ?? [],
  );
  const { items, paging } = pageOf(visit, filtered(visit, all));
  const pathOf = (name: string): string => `/${[...parts, name].join("/")}`;
  const describe = async (name: string): Promise<readonly Cell[]> => {
    const stat = await session.stat(pathOf(name));
    if (stat === undefined) return [muted("deleted")];
    // Unlike the stat, the data needs a permission.
    const size = session.get(pathOf(name)).then((child) => [sizeCell(child?.data.length ?? 0)]);
    return [
      ...(await rowOr(stat.childrenCount, size)),
      stat.version,
      stat.ephemeralOwner === 0n ? "" : "yes",
      timeCell(stat.modifiedAt),
    ];
  };
  const rows = await Promise.all(
    items.map((name) => rowOr(named(name, linkTo(visit, "znodes", { path: pathOf(name) })), describe(name))),
  );
  const above = (length: number) =>
    length === parts.length
      ? undefined
      : linkTo(visit, "znodes", { path: `/${parts.slice(0, length).join("/")}` });
  const { data, stat } = znode;
  const owner = `0x${BigInt.asUintN(64, stat.ephemeralOwner).toString(16)}`;
  const head = ["Name", "Children", "Size", "Version", "Ephemeral", "Modified"];
  return {
    trail: [named("Znodes", above(0)), ...parts.map((part, at) => named(part, above(at + 1)))],
    tabs,
    fields: [filterField(visit, "Filter the children")],
    facts: [
      ["Bytes", data.length],
      ["Version", stat.version],
      ["Created", timeCell(stat.createdAt) || "with the tree"],
      ...(stat.version > 0 ? [["Modified", timeCell(stat.modifiedAt)] as const] : []),
      ...(stat.ephemeralOwner === 0n ? [] : [["Ephemeral, of session", owner] as const]),
    ],
    payload: data.length > 0 ? bufferOf(data).toString("base64") : undefined,
    fileName: parts.at(-1) ?? "root",
    tables: [{ title: "Children", head, rows, empty: emptyText(visit, "It has no children."), paging }],
  };
}
