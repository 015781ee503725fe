import type { MeasureVolume } from "../../../core/ledger/bookie/store/disk-space.ts";
import type { DiskWorld } from "../../world/disk.ts";

const unlimitedBytes = 2 ** 40;

/** @param hidesLimit the limit of the whole disk acts like a quota: only failed writes reveal it. */
export function measureVolume(disk: DiskWorld, hidesLimit = false): MeasureVolume {
  return (path, done) =>
    disk.submit("read", { path, bytes: 0, neverFails: true }, done, () => {
      const volume = disk.volumeOf(path);
      const free =
        hidesLimit && volume === undefined
          ? unlimitedBytes
          : Math.min(unlimitedBytes, disk.freeBytesAt(path));
      return { device: volume?.directories[0] ?? "", total: volume?.total ?? disk.used + free, free };
    });
}
