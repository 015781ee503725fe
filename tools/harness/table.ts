/**
 * Formats rows as lines with aligned columns.
 * @param right selects the cells to right-align. By default, none.
 */
export function table(
  rows: readonly (readonly string[])[],
  right: (cell: string, column: number) => boolean = () => false,
): string[] {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const padded = (cell: string, at: number): string =>
    right(cell, at) ? cell.padStart(widths[at] ?? 0) : cell.padEnd(widths[at] ?? 0);
  return rows.map((row) => row.map(padded).join("  ").trimEnd());
}
