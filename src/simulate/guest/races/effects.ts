/** Makes the changes of runs comparable, by masking the values that differ between equal runs. */
import type { RowChanges } from "./data.ts";
import { isId } from "./names.ts";
import type { Changes, Row } from "./stores/store.ts";
import { someTime, Times, timeLike } from "./times.ts";

/** A column or a path in a JSON column, and its value as JSON. */
export type Cell = readonly [path: string, value: string];

export interface MaskedRow {
  readonly table: string;
  readonly isAdded: boolean;
  readonly cells: readonly Cell[];
  readonly expires: boolean;
  /** Equal for equal rows. */
  readonly text: string;
}

/** The rows that a run has removed and added, in a fixed order. No row is among both. */
export type Effect = readonly MaskedRow[];

/** Whether a table, or a column of it, is left out of the comparison. */
export type Exclusion = (table: string, path?: string) => boolean;

export const generated = "<generated>";
const depthMax = 8;

const cellCache = new WeakMap<Row, readonly Cell[]>();

export function cellsOf(row: Row): readonly Cell[] {
  return cellCache.getOrInsertComputed(row, () =>
    Object.entries(row.cells).flatMap(([column, value]) => leavesOf(column, value, 0)),
  );
}

/** JSON in a text counts as JSON. The elements of an array share one path, so their order does not count. */
function leavesOf(path: string, given: unknown, depth: number): Cell[] {
  const value = typeof given === "string" && /^\s*[[{]/.test(given) ? parsed(given) : given;
  const pattern = path.replace(/(?<=^\[|\.)[^.\][]+(?=\]?$)/, (key) =>
    isId(key) && !/^\d{1,6}$/.test(key) ? "*" : key,
  );
  const children =
    typeof value === "object" && value !== null && depth < depthMax ? Object.entries(value) : [];
  if (children.length === 0)
    return [
      [
        pattern,
        JSON.stringify(value, (_, inner) => (typeof inner === "bigint" ? `${inner}` : inner)) ?? "null",
      ],
    ];
  return children.flatMap(([key, child]) =>
    leavesOf(Array.isArray(value) ? `${pattern}[]` : `${pattern}.${key}`, child, depth + 1),
  );
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // It only starts like JSON.
    return text;
  }
}

export class Masks {
  /** As `table.path`, the columns in which a value differed between equal runs. */
  readonly varying: Set<string> = new Set();
  private readonly isExcluded: Exclusion;
  /** As `table.path value`. Even in a varying column, these name something that every run has. */
  private readonly constant = new Set<string>();
  private readonly inconstant = new Set<string>();
  /** The ids of new rows, from a database that gives equal runs equal ids. They depend on the order alone. */
  private readonly reusedIds = new Set<string>();
  private readonly times: Times;
  /** The columns whose times do not even keep their distance from the run, such as a deadline with jitter. */
  private readonly erratic = new Set<string>();
  /** As `table.path value`, what the removed rows had. */
  private readonly old = new Set<string>();

  /** @param groups each holds the changes of runs that should be equal. */
  constructor(groups: readonly (readonly RowChanges[])[], isExcluded: Exclusion) {
    this.isExcluded = isExcluded;
    this.times = new Times(groups.flat());
    for (const group of groups) this.learn(group);
    for (const group of groups) this.learnTimes(group);
  }

  effectOf(changes: RowChanges): Effect {
    const { removed, added } = changes;
    const counted = new Map<string, { readonly row: Omit<MaskedRow, "isAdded">; count: number }>();
    for (const [rows, change] of [
      [removed, -1],
      [added, 1],
    ] as const)
      for (const row of rows) {
        if (this.isExcluded(row.table)) continue;
        const cells = this.maskedCells(row, changes);
        const text = `${row.table} ${cells
          .map((cell) => cell.join("="))
          .sort()
          .join("\t")}`;
        const entry = counted.getOrInsertComputed(text, () => ({
          row: { table: row.table, cells, expires: row.expires === true, text },
          count: 0,
        }));
        entry.count += change;
      }
    return [...counted.values()]
      .flatMap(({ row, count }) =>
        Array.from({ length: Math.abs(count) }, () => ({
          ...row,
          isAdded: count > 0,
          text: `${count > 0 ? "+" : "-"}${row.text}`,
        })),
      )
      .sort((a, b) => (a.text < b.text ? -1 : Number(a.text > b.text)));
  }

  private maskedCells(row: Row, run: RowChanges): Cell[] {
    return cellsOf(row).flatMap(([path, value]): Cell[] => {
      const column = `${row.table}.${path}`;
      if (this.isExcluded(row.table, path)) return [];
      if (/(^|[\W_])id$|I[dD]$/.test(path) && this.reusedIds.has(value)) return [[path, generated]];
      if (!this.varying.has(column)) return [[path, value]];
      // A cache in memory may decide whether a column is filled. Otherwise a null is never a generated value.
      if (this.inconstant.has(`${column} null`)) return [[path, generated]];
      if (value === "null") return [[path, value]];
      const key = `${column} ${value}`;
      if (timeLike.test(value))
        return [
          [
            path,
            this.erratic.has(column) ? someTime : this.times.groupOf(column, value, run, this.old.has(key)),
          ],
        ];
      return [[path, this.constant.has(key) && !this.inconstant.has(key) ? value : generated]];
    });
  }

  private learnTimes(group: readonly RowChanges[]): void {
    const timesOf = (run: RowChanges): Map<string, Set<string>> => {
      const byColumn = new Map<string, Set<string>>();
      for (const row of run.added)
        for (const [path, value] of cellsOf(row)) {
          const column = `${row.table}.${path}`;
          if (!this.varying.has(column) || !timeLike.test(value) || this.old.has(`${column} ${value}`))
            continue;
          byColumn
            .getOrInsertComputed(column, () => new Set())
            .add(this.times.groupOf(column, value, run, false));
        }
      return byColumn;
    };
    const [first, ...others] = group.map(timesOf);
    for (const [column, times] of first ?? [])
      if (others.some((other) => times.symmetricDifference(other.get(column) ?? times).size > 0))
        this.erratic.add(column);
  }

  private learn(group: readonly Changes<Row>[]): void {
    /** For each value of a column, how many added rows have it in each run. */
    const counts = new Map<
      string,
      { readonly column: string; readonly table: string; readonly byRun: number[] }
    >();
    const rowCounts = new Map<string, number[]>();
    for (const [run, { removed, added }] of group.entries()) {
      for (const row of removed)
        for (const [path, value] of cellsOf(row))
          for (const values of [this.constant, this.old]) values.add(`${row.table}.${path} ${value}`);
      const oldIds = new Set(removed.map(({ table, reusedId }) => `${table} ${reusedId}`));
      for (const row of added) {
        const { table, reusedId } = row;
        if (this.isExcluded(table)) continue;
        if (reusedId !== undefined && !oldIds.has(`${table} ${reusedId}`))
          this.reusedIds.add(JSON.stringify(reusedId));
        increment(
          rowCounts.get(table) ??
            (rowCounts
              .set(
                table,
                group.map(() => 0),
              )
              .get(table) as number[]),
          run,
        );
        for (const [path, value] of cellsOf(row)) {
          const column = `${table}.${path}`;
          const entry = counts.getOrInsertComputed(`${column} ${value}`, () => ({
            column,
            table,
            byRun: group.map(() => 0),
          }));
          increment(entry.byRun, run);
        }
      }
    }
    const areEqual = (numbers: readonly number[] = []): boolean =>
      numbers.every((number) => number === numbers[0]);
    for (const [key, { column, table, byRun }] of counts) {
      // One run proves no value constant, and runs with different numbers of rows show nothing about columns.
      if (group.length < 2 || !areEqual(rowCounts.get(table))) continue;
      (areEqual(byRun) ? this.constant : this.inconstant).add(key);
      if (!areEqual(byRun)) this.varying.add(column);
    }
  }
}

function increment(numbers: number[], index: number): void {
  numbers[index] = (numbers[index] ?? 0) + 1;
}

/** The tables whose changed rows differ only in times that were already set. */
export function tablesWithNewTimesOnly({ removed, added }: Changes<Row>): Set<string> {
  const timeless = (rows: readonly Row[], table: string): string =>
    rows
      .filter((row) => row.table === table)
      .map((row) => `${cellsOf(row).map(([path, value]) => [path, timeLike.test(value) ? someTime : value])}`)
      .sort()
      .join("\n");
  const tables = [...new Set(removed.map(({ table }) => table))];
  return new Set(tables.filter((table) => timeless(removed, table) === timeless(added, table)));
}

/** As `table.path`, the columns whose values differ between the removed and the added rows. */
export function changedColumns({ removed, added }: Changes<Row>): Set<string> {
  const cellsIn = (rows: readonly Row[]): Set<string> =>
    new Set(rows.flatMap((row) => cellsOf(row).map(([path, value]) => `${row.table}.${path}\n${value}`)));
  const [before, after] = [cellsIn(removed), cellsIn(added)];
  const columnsOf = (cells: Set<string>): Set<string> =>
    new Set(cells.values().map((cell) => cell.replace(/\n.*/, "")));
  return columnsOf(before.difference(after)).intersection(columnsOf(after.difference(before)));
}

export function areSame(one: Effect, other: Effect): boolean {
  return one.length === other.length && one.every(({ text }, i) => text === other[i]?.text);
}

/** The rows of `effect` that `other` lacks. */
export function without(effect: Effect, other: Effect): MaskedRow[] {
  const counts = new Map<string, number>();
  for (const { text } of other) counts.set(text, (counts.get(text) ?? 0) + 1);
  return effect.filter(({ text }) => (counts.set(text, (counts.get(text) ?? 0) - 1).get(text) ?? 0) < 0);
}
