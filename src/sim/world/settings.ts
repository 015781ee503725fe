/**
 * The probabilities and latencies of the simulated clocks, disks and network. `src/sim/faults/settings.ts` describes
 * each.
 */
export type WorldKnob =
  | "network.latencyMin"
  | "network.latencyMax"
  | "network.slow"
  | "network.slowMax"
  | "network.loss"
  | "network.duplicate"
  | "network.reset"
  | "network.refuse"
  | "network.stall"
  | "network.stallMax"
  | "network.halfOpen"
  | "network.timeout"
  | "network.bufferBytes"
  | "network.bufferFrames"
  | "disk.writeMin"
  | "disk.writeMax"
  | "disk.readMin"
  | "disk.readMax"
  | "disk.syncMin"
  | "disk.syncMax"
  | "disk.slow"
  | "disk.slowMax"
  | "disk.survive"
  | "disk.ioError"
  | "disk.readError"
  | "disk.writeError"
  | "disk.syncError"
  | "disk.stall"
  | "disk.stallMax"
  | "disk.staleRead"
  | "disk.misdirectedWrite"
  | "disk.bitRot"
  | "disk.rot"
  | "disk.capacityBytes"
  | "clock.driftMax"
  | "clock.skewMax"
  | "network.duplicateMax"
  | "disk.misdirectedRead"
  | "network.bytesPerSecond"
  | "disk.errorBurst"
  | "network.resetBurst";

/** Probabilities lie in [0, 1], times are microseconds. */
export type WorldSettings = { [path in WorldKnob]: number };
