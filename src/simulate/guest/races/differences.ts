/** Says in words how the data of one run differs from that of another. */
import { type Cell, type Effect, generated, type MaskedRow, without } from "./effects.ts";
import { someTime } from "./times.ts";

const linesMax = 8;
const rowsMax = 200;
const cellsMax = 5;
const valueCharsMax = 48;
const uninformative = new Set(["null", "[]", "{}", '""', generated, someTime]);

/** @param callees the stand-ins, whose rows are calls. */
export function differences(actual: Effect, expected: Effect, callees: readonly string[]): string[] {
  const [extra, missing] = [
    without(actual, expected).slice(0, rowsMax),
    without(expected, actual).slice(0, rowsMax),
  ];
  // A row that only one run has removed is present in the other.
  const present = [...extra.filter(({ isAdded }) => isAdded), ...missing.filter(({ isAdded }) => !isAdded)];
  const absent = [...missing.filter(({ isAdded }) => isAdded), ...extra.filter(({ isAdded }) => !isAdded)];
  const lines = present.map((row) => {
    const twin = takeSimilar(row, absent);
    if (twin === undefined)
      return `${row.table} ${callees.includes(row.table) ? "gets an extra call" : "has an extra row"}: ${summary(row, [...actual, ...expected])}`;
    const [has, lacks] = [unique(row, twin), unique(twin, row)];
    const [key] = row.cells.filter(
      (cell) => /^(id|key)$/.test(cell[0]) && !has.includes(cell) && !uninformative.has(cell[1]),
    );
    const subject = key === undefined ? row.table : `${row.table} (${shown([key])})`;
    if (has.length === 0) return `${subject} lacks ${shown(lacks)}`;
    if (lacks.length === 0) return `${subject} also has ${shown(has)}`;
    return `${subject} ${row.table.startsWith("a later ") ? "answers" : "has"} ${shown(has)} instead of ${shown(lacks)}`;
  });
  for (const row of absent)
    lines.push(
      `${row.table} ${callees.includes(row.table) ? "misses a call" : "lacks a row"}: ${summary(row, [...actual, ...expected])}`,
    );
  const counted = [...new Set(lines)].map((line) => {
    const times = lines.filter((other) => other === line).length;
    return times === 1 ? line : `${line} (${times} times)`;
  });
  return counted.length <= linesMax
    ? counted
    : [...counted.slice(0, linesMax), `… and ${counted.length - linesMax} more`];
}

/** Two rows that differ in few columns are shown as one changed row. */
function takeSimilar(row: MaskedRow, rows: MaskedRow[]): MaskedRow | undefined {
  const distance = (other: MaskedRow): number =>
    Math.max(unique(row, other).length, unique(other, row).length);
  const limit = row.table.startsWith("a later ")
    ? Number.POSITIVE_INFINITY
    : Math.max(1, row.cells.length / 2);
  const [best] = rows
    .filter((other) => other.table === row.table && distance(other) <= limit)
    .sort((a, b) => distance(a) - distance(b));
  return best && rows.splice(rows.indexOf(best), 1)[0];
}

function unique(row: MaskedRow, other: MaskedRow): Cell[] {
  const rest = other.cells.map(String);
  return row.cells.filter((cell) => {
    const at = rest.indexOf(String(cell));
    return at < 0 || rest.splice(at, 1).length === 0;
  });
}

/** The cells that distinguish it from the other changed rows of its table come first. */
function summary({ table, cells }: MaskedRow, changed: Effect): string {
  const others = changed.filter((other) => other.table === table).slice(0, rowsMax);
  const counts = new Map<string, number>();
  for (const cell of others.flatMap((other) => other.cells))
    counts.set(`${cell}`, (counts.get(`${cell}`) ?? 0) + 1);
  // A null where the other rows have a value often marks an orphan.
  const filled = new Set(
    others.flatMap((other) => other.cells).flatMap(([path, value]) => (value === "null" ? [] : [path])),
  );
  const informative = cells.filter(([path, value]) =>
    value === "null" ? filled.has(path) : !uninformative.has(value),
  );
  const byRarity = informative.sort((a, b) => (counts.get(`${a}`) ?? 0) - (counts.get(`${b}`) ?? 0));
  return shown(byRarity.length > 0 ? byRarity : cells);
}

function shown(cells: readonly Cell[]): string {
  const texts = cells
    .slice(0, cellsMax)
    .map(
      ([path, value]) =>
        `${path}=${value.length > valueCharsMax ? `${value.slice(0, valueCharsMax)}…` : value}`,
    );
  return [...texts, ...(cells.length > cellsMax ? ["…"] : [])].join(", ") || "nothing";
}
