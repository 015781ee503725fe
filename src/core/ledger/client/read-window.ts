/**
 * How many entries to request at a time. The size of an entry is unknown until it arrives, so the window
 * starts at one entry, doubles while entries are small, and shrinks immediately when a large one arrives.
 */
export class ReadWindow {
  size = 1;
  private readonly entriesMax: number;
  private readonly bytesMax: number;
  /** The largest recent entry. It decays slowly, so that small entries between large ones do not reopen the window. */
  largestBytes = 1;

  constructor({ entriesMax, bytesMax }: { readonly entriesMax: number; readonly bytesMax: number }) {
    this.entriesMax = entriesMax;
    this.bytesMax = bytesMax;
  }

  received(bytes: number): void {
    this.largestBytes = Math.max(bytes, this.largestBytes - Math.floor(this.largestBytes / 64));
    const fitting = Math.floor(this.bytesMax / this.largestBytes);
    this.size = Math.max(1, Math.min(2 * this.size, this.entriesMax, fitting));
  }
}
