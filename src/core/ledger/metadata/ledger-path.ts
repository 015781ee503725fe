import { LogError } from "../../base/errors.ts";

/**
 * How ledgers are spread over znodes, so that no znode has too many children. `LAYOUT` records which one a
 * cluster uses.
 */
export type LedgerLayout = "flat" | "hierarchical" | "long-hierarchical";

const factories: { readonly [layout in LedgerLayout]: string } = {
  flat: "FlatLedgerManagerFactory",
  hierarchical: "HierarchicalLedgerManagerFactory",
  "long-hierarchical": "LongHierarchicalLedgerManagerFactory",
};

/** The text of the znode `LAYOUT`. */
export function layoutText(layout: LedgerLayout): string {
  return `2\norg.apache.bookkeeper.meta.${factories[layout]}:1`;
}

/** @throws LogError wrong-version for a layout that this version does not know. */
export function layoutOf(text: string): LedgerLayout {
  const name = /^2\n(?:org\.apache\.bookkeeper\.meta\.)?(\w+):1\s*$/.exec(text)?.[1];
  for (const layout of Object.keys(factories) as LedgerLayout[])
    if (factories[layout] === name) return layout;
  throw new LogError("wrong-version", `unknown ledger layout: ${JSON.stringify(text.slice(0, 200))}`);
}

export const ledgerIdMax: bigint = 2n ** 63n - 1n;
/** Ids up to this one use three levels in the hierarchical layout. */
const shortIdMax = 2n ** 31n - 1n;

/** @returns the path of a ledger's znode, relative to the ledger root and without a leading slash. */
export function ledgerPath(layout: LedgerLayout, id: bigint): string {
  if (layout === "flat") return `L${digits(id, 10)}`;
  const isShort = layout === "hierarchical" && id <= shortIdMax;
  const levels = isShort ? /^(..)(....)(....)$/ : /^(...)(....)(....)(....)(....)$/;
  const parts = levels.exec(digits(id, isShort ? 10 : 19))?.slice(1) ?? [];
  return [...parts.slice(0, -1), `L${parts.at(-1)}`].join("/");
}

function digits(id: bigint, count: number): string {
  return id.toString().padStart(count, "0");
}

/** @returns undefined if the path is not a ledger path. */
export function ledgerIdOf(layout: LedgerLayout, path: string): bigint | undefined {
  const text = path.replaceAll("/", "").replace("L", "");
  if (!/^\d{10,19}$/.test(text)) return undefined;
  const id = BigInt(text);
  return id <= ledgerIdMax && ledgerPath(layout, id) === path ? id : undefined;
}
