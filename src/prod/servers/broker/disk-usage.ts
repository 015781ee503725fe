import * as fs from "node:fs";
import { mebibyte } from "../../../core/base/units.ts";

/** Without a configured ratio, a large disk may be fuller than RocketMQ's 90 %, as long as this much is free. */
const freeBytesEnough = 1_024 * mebibyte;
const percentDefault = 90;

/** Like `df`, this leaves out the blocks that are reserved for root. */
export interface DiskUsage {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export const usedShare = ({ totalBytes, freeBytes }: DiskUsage): number =>
  (totalBytes - freeBytes) / Math.max(1, totalBytes);

/** @returns undefined on failure. The node reports a lost directory itself. */
export async function measureDisk(directory: string): Promise<DiskUsage | undefined> {
  const found = await fs.promises.statfs(directory).catch(() => undefined);
  if (found === undefined) return undefined;
  const { blocks, bfree, bavail, bsize } = found;
  return { totalBytes: (blocks - bfree + bavail) * bsize, freeBytes: bavail * bsize };
}

/** Why sends must be refused, if they must. @param percentMax `diskSpaceWarningLevelRatio`, if it is set. */
export function shortageOf(usage: DiskUsage, percentMax: number | undefined): string | undefined {
  const [percent, limit] = [100 * usedShare(usage), percentMax ?? percentDefault];
  if (percent <= limit || (percentMax === undefined && usage.freeBytes >= freeBytesEnough)) return undefined;
  return `${percent.toFixed(1)} % is used, and diskSpaceWarningLevelRatio is ${limit}`;
}
