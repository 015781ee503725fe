import { kibibyte } from "#core/base/units";
import { percent, seconds, slowBytesPerSecond } from "./basics.ts";
import type { Cell, CellPlan, RemoteLoad } from "./cell.ts";
import type { Stack } from "./stacks.ts";
import type { Service, WriterOptions } from "./writers.ts";

/**
 * - `3x` offers three times the capacity for 14 s, in writes of 4 KiB with a timeout of 5 s. A RocketMQ send times out
 *   after 3 s. Four ZooKeeper sessions keep at most 1,000 writes in flight each, and hold back the rest.
 * - `batch` makes 15,000 writes of 1 KiB at once, with a timeout of 40 s. All must succeed.
 * - `flood` makes 200,000 writes of 100 bytes at once, with default options and no limit but the CPU.
 */
type Shape = "3x" | "batch" | "flood";

const writeBytes = { "3x": 4 * kibibyte, batch: kibibyte, flood: 100 };
/** What stands for the capacity after a flood. */
const floodRate = 1_000;

function optionsOf(service: Service, shape: Shape): WriterOptions {
  if (shape === "3x") return service === "metadata" ? { inFlightMax: 1_000 } : { timeoutMs: 5_000 };
  return shape === "batch" ? { timeoutMs: 40_000 } : {};
}

/**
 * Rules: `capacity`, half of the hardware's speed is reached; `goodput`, writes are acknowledged in time at 70 % of the
 * capacity; `recovery`, at 0.3 times the capacity the latency is normal within 5 s.
 */
async function overload(cell: Cell, stack: Stack, shape: Shape): Promise<void> {
  const { service } = stack.target;
  const load = await cell.startLoad(stack.target, writeBytes[shape], optionsOf(service, shape));
  cell.hardware.limit(true);
  const capacity = shape === "flood" ? floodRate : await load("capacity");
  const normalMs = await load("normalLatency", 0.3 * capacity);
  if (!Number.isFinite(normalMs))
    throw new Error(`writes fail or hang at 0.3 times the capacity of ${Math.round(capacity)}/s`);
  if (shape !== "flood") cell.rule("capacity", capacity * writeBytes[shape] >= slowBytesPerSecond / 2);
  const endObservation = await cell.observe(stack);
  cell.isMeasuring = true;
  const from = performance.now();
  const { goodput, callsCpuMs } =
    shape === "3x"
      ? { goodput: await load("burst", 3 * capacity), callsCpuMs: 0 }
      : await load(
          "batch",
          shape === "flood" ? 200_000 : 15_000,
          service === "metadata" || service === "topic",
        );
  const to = performance.now();
  const share = `goodput ${percent(goodput / capacity)} of ${Math.round(capacity)}/s`;
  if (shape === "flood")
    cell.note(`took ${seconds(to - from)}, and making the calls ${seconds(callsCpuMs)} of CPU`);
  else cell.rule("goodput", goodput >= 0.7 * capacity, share);
  // ZooKeeper writes have no timeout, so the recovery begins with the last response.
  if (service === "metadata") await load("settle", 20_000);
  const recoveryMs = await load("recovery", 0.3 * capacity, normalMs);
  const recovery = Number.isFinite(recoveryMs)
    ? `normal after ${seconds(recoveryMs)}`
    : "not normal after 12 s";
  cell.rule("recovery", recoveryMs <= 5_000, recovery);
  await endObservation(to);
  cell.isMeasuring = false;
  await readBack(cell, load, shape === "batch");
}

/**
 * Rules: `unclear`, at most 1 % of the writes end with an unknown outcome; `readback`, every acknowledged write is
 * stored once, no write twice, and no refused one at all.
 */
async function readBack(cell: Cell, load: RemoteLoad, mustAllSucceed: boolean): Promise<void> {
  cell.hardware.limit(false);
  await load("settle", 15_000);
  const { total, acknowledged, errors, unknown, expiries, lost, duplicated, storedRefused } =
    await load("readBack");
  cell.rule(
    "errors",
    !mustAllSucceed || acknowledged === total,
    `${acknowledged} of ${total} acknowledged${errors}`,
  );
  if (unknown > 0) cell.rule("unclear", unknown <= total / 100, `${unknown} unknown`);
  if (expiries > 0) cell.rule("stable", false, `the writer lost ${expiries} sessions`);
  if (lost + duplicated + storedRefused > 0)
    cell.rule(
      "readback",
      false,
      `${lost} lost, ${duplicated} duplicated, ${storedRefused} refused but stored`,
    );
}

function plan(service: Service, shape: Shape, bottleneck: "link" | "disk" | "none"): CellPlan {
  return {
    name: `${service} ${shape}${bottleneck === "none" ? "" : `, slow ${bottleneck}`}`,
    service,
    bottleneck,
    areClientsFar: shape === "batch",
    // The client of a flood also holds 200,000 promises.
    ...(shape === "flood" && { clientMiBMax: 1_024 }),
    run: (cell, stack) => overload(cell, stack, shape),
  };
}

export const burstCells: readonly CellPlan[] = [
  plan("log", "3x", "link"),
  plan("log", "3x", "disk"),
  plan("metadata", "3x", "link"),
  plan("ledger", "3x", "link"),
  plan("ledger", "3x", "disk"),
  plan("stream", "3x", "link"),
  plan("topic", "3x", "link"),
  ...(["log", "ledger", "stream"] as const).map((service) => plan(service, "batch", "link")),
  ...(["log", "metadata", "ledger", "stream", "topic"] as const).map((service) =>
    plan(service, "flood", "none"),
  ),
];
