/** The memory of a small, healthy process. The real figures would differ between two runs of a seed. */
import { mebibyte } from "../../../core/base/units.ts";
import type { Guest } from "../guest.ts";
import { type Binding, realBinding } from "../internals.ts";
import { ignoring, pick } from "./parts.ts";

export const machineMemory: number = 8_192 * mebibyte;
const heapLimitMiBDefault = 4_096;

/** In the order of the native binding. */
export const memoryUsage: Readonly<NodeJS.MemoryUsage> = {
  rss: 64 * mebibyte,
  heapTotal: 32 * mebibyte,
  heapUsed: 16 * mebibyte,
  external: 2 * mebibyte,
  arrayBuffers: mebibyte,
};

export function v8Binding(guest: Guest): Binding {
  const real = realBinding<Binding & { kHeapSpaces: string[] }>("v8");
  const { heapTotal, heapUsed, external } = memoryUsage;
  const statistics = (kind: string, figures: (space: number) => Record<string, number>): Binding => {
    const buffer = new Float64Array((real[`heap${kind}StatisticsBuffer`] as Float64Array).length);
    const update = (space: number): void => {
      buffer.fill(0);
      for (const [name, value] of Object.entries(figures(space)))
        buffer[real[`k${name}Index`] as number] = value;
    };
    return { [`heap${kind}StatisticsBuffer`]: buffer, [`updateHeap${kind}StatisticsBuffer`]: update };
  };
  const limit = (): number =>
    Number(guest.options.get("--max-old-space-size") ?? heapLimitMiBDefault) * mebibyte;
  return {
    ...ignoring(["setFlagsFromString", "setHeapSnapshotNearHeapLimit"]),
    ...pick("v8", ["isStringOneByteRepresentation"]),
    cachedDataVersionTag: () => 1,
    ...statistics("", () => ({
      TotalHeapSize: heapTotal,
      TotalPhysicalSize: heapTotal,
      UsedHeapSize: heapUsed,
      HeapSizeLimit: limit(),
      TotalAvailableSize: limit() - heapUsed,
      ExternalMemory: external,
      NumberOfNativeContexts: 1,
    })),
    ...statistics("Space", (space) =>
      real.kHeapSpaces[space] === "old_space"
        ? {
            SpaceSize: heapTotal,
            PhysicalSpaceSize: heapTotal,
            SpaceUsedSize: heapUsed,
            SpaceAvailableSize: heapTotal - heapUsed,
          }
        : {},
    ),
    ...statistics("Code", () => ({ CodeAndMetadataSize: mebibyte, BytecodeAndMetadataSize: mebibyte })),
  };
}
