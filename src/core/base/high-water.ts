/** Tracks the maximum of a value. */
export class HighWaterMark {
  private mark = 0;

  /** Records `size`. @returns whether it is a new maximum. */
  rises(size: number): boolean {
    if (size <= this.mark) return false;
    this.mark = size;
    return true;
  }
}
