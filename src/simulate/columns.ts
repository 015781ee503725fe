/** Draws concurrent sequences of events side by side, with time running downwards. */

/** More would be too narrow to read. */
export const columnsMax = 3;
const separator = " │ ";
/** Marks the lines of a cell after its first. */
const indent = "  ";

export class Columns {
  private readonly titles: readonly string[];
  private readonly width: number;

  /** @param chars the width of all columns together. */
  constructor(titles: readonly string[], chars: number) {
    this.titles = titles;
    this.width = Math.floor((chars - separator.length * (titles.length - 1)) / titles.length);
  }

  heading(): string[] {
    const rule = this.titles.map(() => "─".repeat(this.width)).join("─┼─");
    return [...this.row(this.titles), rule];
  }

  /** The lines of a row in which only one column has text. */
  cell(column: number, text: string): string[] {
    return this.row(this.titles.map((_, i) => (i === column ? text : "")));
  }

  /** The lines of a row with one text for each column. No text is truncated. */
  row(texts: readonly string[]): string[] {
    const cells = texts.map((text) => this.wrapped(text));
    return Array.from({ length: Math.max(...cells.map(({ length }) => length)) }, (_, i) =>
      cells
        .map((lines) => (lines[i] ?? "").padEnd(this.width))
        .join(separator)
        .trimEnd(),
    );
  }

  /** Breaks before a result if it can, otherwise at a space, otherwise inside a word. */
  private wrapped(text: string): string[] {
    const lines: string[] = [];
    let rest = text;
    while (rest.length > this.width) {
      const breaks = [" -> ", " "].map((before) => rest.lastIndexOf(before, this.width));
      const end = breaks.find((at) => at > this.width / 3) ?? this.width;
      lines.push(rest.slice(0, end));
      rest = indent + rest.slice(end).trimStart();
    }
    return [...lines, rest];
  }
}
