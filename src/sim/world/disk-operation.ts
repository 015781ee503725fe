import type { WorldKnob } from "./settings.ts";

/** The kinds of disk operation. */
export type DiskOperation = "read" | "write" | "sync";

/** The knobs for the latency and the error rate of each operation. */
export const latencyKnobs: {
  readonly [work in DiskOperation]: { readonly min: WorldKnob; readonly max: WorldKnob };
} = {
  read: { min: "disk.readMin", max: "disk.readMax" },
  write: { min: "disk.writeMin", max: "disk.writeMax" },
  sync: { min: "disk.syncMin", max: "disk.syncMax" },
};

export const errorKnobs: { readonly [work in DiskOperation]: WorldKnob } = {
  read: "disk.readError",
  write: "disk.writeError",
  sync: "disk.syncError",
};
