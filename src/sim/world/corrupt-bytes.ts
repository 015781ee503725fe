export const sectorBytes = 512;

interface CorruptByte {
  readonly good: number;
  readonly bad: number;
}

/**
 * Tracks the bytes of a file that differ from what was last written there. A write repairs them, but the
 * repair is durable only after a sync: until then, a power loss may bring the corrupt bytes back.
 */
export class CorruptBytes {
  private readonly bytes = new Map<number, CorruptByte>();
  /** Overwritten and not yet synced, by sector. */
  private readonly repairing = new Map<number, Map<number, CorruptByte>>();

  positions(): number[] {
    const found = [...this.bytes.keys()];
    for (const bytes of this.repairing.values()) found.push(...bytes.keys());
    return found;
  }

  changed(position: number, from: number, to: number): void {
    const good = this.bytes.get(position)?.good ?? from;
    if (good === to) this.bytes.delete(position);
    else this.bytes.set(position, { good, bad: to });
  }

  /**
   * Records a write of `written` at `from`. Writing back what was read leaves the corrupt bytes corrupt. If
   * any of them differs, new data was written, and all of them count as repaired.
   */
  overwritten(from: number, written: Uint8Array): void {
    if (this.bytes.size === 0) return;
    const hit = [...this.bytes].filter(([at]) => at >= from && at < from + written.length);
    if (hit.every(([at, { bad }]) => written[at - from] === bad)) return;
    for (const [position, byte] of hit) {
      this.bytes.delete(position);
      const sector = Math.floor(position / sectorBytes);
      const waiting = this.repairing.get(sector) ?? new Map<number, CorruptByte>();
      this.repairing.set(sector, waiting.set(position, byte));
    }
  }

  /** A sync made the sector's latest content durable. */
  settled(sector: number): void {
    this.repairing.delete(sector);
  }

  /** A power loss left the sector with these bytes. */
  restored(sector: number, content: Uint8Array): void {
    const waiting = this.repairing.get(sector);
    this.repairing.delete(sector);
    for (const [position, byte] of waiting ?? []) {
      if (content[position % sectorBytes] === byte.bad) this.bytes.set(position, byte);
    }
  }
}
