const pageShift = 9;
const pageRows = 1 << pageShift;

/**
 * A table of 32-bit integers outside the JavaScript heap. It grows by pages, so growth copies nothing and the
 * garbage collector has nothing to trace.
 */
export class Rows {
  private readonly pages: Int32Array[] = [];
  private readonly width: number;
  /** The number of rows. */
  length = 0;

  constructor(width: number) {
    this.width = width;
  }

  /** Appends a row of zeros. @returns its number. */
  add(): number {
    if (this.length % pageRows === 0) this.pages.push(new Int32Array(pageRows * this.width));
    return this.length++;
  }

  get(row: number, column: number): number {
    const page = this.pages[row >>> pageShift] as Int32Array;
    return page[(row & (pageRows - 1)) * this.width + column] as number;
  }

  set(row: number, column: number, value: number): void {
    const page = this.pages[row >>> pageShift] as Int32Array;
    page[(row & (pageRows - 1)) * this.width + column] = value;
  }

  increase(row: number, column: number, amount: number): void {
    this.set(row, column, this.get(row, column) + amount);
  }

  clear(row: number): void {
    for (let column = 0; column < this.width; column++) this.set(row, column, 0);
  }
}
