import { ByteReader, ByteWriter, getU32 } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { LogError } from "../base/errors.ts";
import { type Micros, second } from "../base/units.ts";
import type { Clock } from "./clock.ts";
import { type Age, type AgeReport, type Ages, putAges, readAges, strongest, thinned } from "./proven-age.ts";

/** A position that existed when this server's wall clock showed `wall`. */
interface Stamp extends Age {
  readonly wall: Micros;
}

/** A record as it was at the time `wall`. */
export interface SavedAges {
  readonly wall: Micros;
  readonly observed: Ages;
  /** Their ages are monotonic time plus downtime, which only the wall clock measures. */
  readonly stamps: readonly Stamp[];
}

const version = 1;
const ownerBytesMax = 64;
const checksumBytes = 4;
const saveIntervalMax: Micros = 60 * second;
/** A crash loses at most one part in so many of the time that a process has observed. */
const savesPerUptime = 8;

/** One server's evidence of the age of its data, for `provenAges`. Its owner saves it, so that age adds up across restarts. */
export class AgeRecord {
  private readonly clock: Pick<Clock, "monotonic" | "wall">;
  private readonly startedAt: Micros;
  /** The monotonic time as of which both lists state their ages. Both are sorted as `Ages`, and thinned. */
  private asOf: Micros;
  private observed: Ages = [];
  private stamps: readonly Stamp[] = [];

  constructor(clock: Pick<Clock, "monotonic" | "wall">) {
    this.clock = clock;
    this.startedAt = clock.monotonic();
    this.asOf = this.startedAt;
  }

  /** The time until the record should be saved again. */
  get saveInterval(): Micros {
    return Math.min(saveIntervalMax, Math.floor((this.clock.monotonic() - this.startedAt) / savesPerUptime));
  }

  /** Records that everything up to a position exists by now. A position must never be reused for other data. */
  mark(position: number): void {
    const now = { position, age: 0 };
    this.adopt([now]);
    this.stamps = thinned(strongest([...this.stamps, { ...now, wall: wallOf(this.clock) }]));
  }

  /** Adds the ages that any server has observed, so that they outlast it. */
  adopt(observed: Ages): void {
    this.advance();
    this.observed = thinned(strongest([...this.observed, ...observed]));
  }

  /** Continues the record of this server's previous process. */
  resume({ wall, observed, stamps }: SavedAges): void {
    const downtime = Math.max(0, wallOf(this.clock) - wall);
    this.adopt(observed);
    this.stamps = thinned(strongest([...this.stamps, ...older(stamps, downtime)]));
  }

  get current(): SavedAges {
    this.advance();
    return { wall: wallOf(this.clock), observed: this.observed, stamps: this.stamps };
  }

  private advance(): void {
    const elapsed = Math.floor(this.clock.monotonic() - this.asOf);
    this.asOf += elapsed;
    this.observed = older(this.observed, elapsed);
    this.stamps = older(this.stamps, elapsed);
  }
}

function wallOf(clock: Pick<Clock, "wall">): Micros {
  return Math.min(Math.max(0, Math.floor(clock.wall())), Number.MAX_SAFE_INTEGER);
}

function older<T extends Age>(ages: readonly T[], by: Micros): readonly T[] {
  return ages.map((one) => ({ ...one, age: Math.min(one.age + by, Number.MAX_SAFE_INTEGER) }));
}

/** A wall clock shows no age for a forward jump while its server runs, nor for an error that has been corrected. */
export function reportOf({ wall, observed, stamps }: SavedAges): AgeReport {
  const shown = stamps.map(({ position, age, wall: then }) => ({
    position,
    age: Math.min(age, wall - then),
  }));
  return { observed, shown: strongest(shown) };
}

/**
 * ```
 * record  version u8 | owner (ascii) | wall u64 | observed | stamps | the wall u64 of each stamp | CRC-32C u32
 * list    count u16 | (position u64 | age u64) ...
 * ```
 * @param owner identifies the history that the positions belong to.
 */
export function encodeAges(owner: string, { wall, observed, stamps }: SavedAges): Uint8Array {
  const writer = new ByteWriter().u8(version).ascii(owner).u64(wall);
  const sorted = strongest(stamps);
  putAges(putAges(writer, observed), sorted);
  for (const stamp of sorted) writer.u64(stamp.wall);
  const body = writer.finish();
  return writer.raw(body).u32(crc32c(body)).finish();
}

/** @returns undefined if the record is corrupt, or of another version or owner. Without it, data only expires later. */
export function decodeAges(owner: string, bytes: Uint8Array): SavedAges | undefined {
  const end = bytes.length - checksumBytes;
  if (end <= 0 || getU32(bytes, end) !== crc32c(bytes, 0, end)) return undefined;
  try {
    const reader = new ByteReader(bytes, 0, end);
    if (reader.u8() !== version || reader.ascii(ownerBytesMax) !== owner) return undefined;
    const [wall, observed] = [reader.u64(), readAges(reader)];
    const stamps = readAges(reader).map((stamp) => ({ ...stamp, wall: reader.u64() }));
    reader.done();
    return { wall, observed, stamps };
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}
