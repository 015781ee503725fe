import type { MemoryDisk } from "../storage/memory-disk.ts";
import { type Classified, classify, type Verdict } from "./classify.ts";
import { type FlipLog, type Region, regions, segmentBytes } from "./flip-log.ts";

/** Which changes to test: every byte, or this many evenly spaced bytes per region. */
export type ChangeSettings = "every byte" | { readonly flips: number; readonly truncations: number };

/** One change of the segment. */
export type Change =
  | { readonly kind: "flip"; readonly offset: number; readonly bit: number }
  | { readonly kind: "truncate"; readonly length: number };

export interface ChangeFailure {
  readonly change: Change;
  readonly region: Region;
  readonly what: string;
}

/** Counts of one kind of change. */
export class ChangeTally {
  readonly byRegion: Map<Region, Map<Verdict, number>> = new Map<Region, Map<Verdict, number>>();
  changes = 0;
  mended = 0;
  /** Changes that lost synced entries together with the later header that proved them synced. */
  lostProven = 0;
  readonly failures: ChangeFailure[] = [];

  count(verdict: Verdict, region?: Region): number {
    const some = region === undefined ? [...this.byRegion.values()] : [this.byRegion.get(region)];
    return some.reduce((sum, verdicts) => sum + (verdicts?.get(verdict) ?? 0), 0);
  }

  add(region: Region, { verdict, lost, mended }: Classified, unproven: number): void {
    const verdicts = this.byRegion.getOrInsertComputed(region, () => new Map<Verdict, number>());
    verdicts.set(verdict, (verdicts.get(verdict) ?? 0) + 1);
    this.changes += 1;
    if (mended) this.mended += 1;
    if (lost > unproven) this.lostProven += 1;
  }
}

/** Flips each bit in turn. Repair is tested for only one bit per byte, because it doubles the cost. */
export function* everyFlip(flipLog: FlipLog, settings: ChangeSettings, tally: ChangeTally): Generator<void> {
  const every = settings === "every byte";
  for (const offset of every ? allOffsets() : spreadOffsets(flipLog, settings.flips)) {
    for (let bit = 0; bit < 8; bit++) {
      const repair = bit === offset % 8;
      if (!every && !repair) continue;
      tryChange(flipLog, { kind: "flip", offset, bit }, { repair, tally });
      yield;
    }
  }
}

/** Truncates the file to every shorter length. */
export function* everyTruncation(
  flipLog: FlipLog,
  settings: ChangeSettings,
  tally: ChangeTally,
): Generator<void> {
  const lengths = settings === "every byte" ? allOffsets() : spreadOffsets(flipLog, settings.truncations);
  for (const length of lengths) {
    tryChange(flipLog, { kind: "truncate", length }, { repair: true, tally });
    yield;
  }
}

function* allOffsets(): Generator<number> {
  for (let offset = 0; offset < segmentBytes; offset++) yield offset;
}

function* spreadOffsets({ regionOf }: FlipLog, perRegion: number): Generator<number> {
  for (const region of regions) {
    const offsets: number[] = [];
    for (const [offset, of] of regionOf.entries()) if (of === region) offsets.push(offset);
    const step = Math.max(1, offsets.length / perRegion);
    for (let at = 0; at < offsets.length; at += step) yield offsets[Math.floor(at)] ?? 0;
  }
}

function tryChange(
  flipLog: FlipLog,
  change: Change,
  { repair, tally }: { readonly repair: boolean; readonly tally: ChangeTally },
): void {
  const region = flipLog.regionOf[change.kind === "flip" ? change.offset : change.length] ?? "behind";
  try {
    const classified = classify(flipLog, changed(flipLog, change), repair);
    const unproven = flipLog.entries.length - flipLog.proven;
    if (change.kind === "flip" && classified.lost > unproven)
      throw new Error("an entry known to be synced was truncated");
    if (change.kind === "truncate" && classified.lost > 0)
      throw new Error("an entry was lost, and the shortened file was not reported");
    if (change.kind === "flip" && classified.verdict === "refused")
      throw new Error("one changed byte prevents the directory from opening");
    tally.add(region, classified, unproven);
  } catch (error) {
    const what = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    tally.failures.push({ change, region, what });
    tally.changes += 1;
  }
}

export function changed(
  { disk, segmentPath }: Pick<FlipLog, "disk" | "segmentPath">,
  change: Change,
): MemoryDisk {
  const copy = disk.crashed(() => 0);
  if (change.kind === "flip") copy.flip(segmentPath, change.offset, 1 << change.bit);
  else copy.putFile(segmentPath, disk.content(segmentPath).subarray(0, change.length));
  return copy;
}
