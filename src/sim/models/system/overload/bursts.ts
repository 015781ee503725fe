// Loads above the capacity of a service.

import type { Task } from "../../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { goodput, isAcknowledged, latencyQuantile, totalBytes, type Write } from "./load-client.ts";
import { type LoadRun, percent, seconds } from "./load-run.ts";

const burstFactor = 3;
const calmFactor = 0.3;
/** Long enough to fill a queue that outlasts the timeouts. */
const burstSpan: Micros = 14 * second;
/** The end of a burst, in which its throughput is measured. */
const steadySpan: Micros = 6 * second;
const batchSpan: Micros = 12 * second;
const batchTimeout: Micros = 40 * second;
const recoveryTimeMax: Micros = 5 * second;
/** A follower needs no longer to catch up than it took to fall behind. */
const catchUpTimeMax: Micros = burstSpan;
const latencyShare = 0.9;
const capacityShareMin = 0.5;
const throughputShareMin = 0.7;
const unknownShareMax = 0.01;

interface Baseline {
  /** In bytes per microsecond. */
  readonly capacity: number;
  readonly latency: Micros;
}

/** `throughput-holds`, first part: a closed loop uses at least half of the hardware. */
function* measureBaseline(run: LoadRun): Task<Baseline> {
  const { nominalRate } = run.hardware;
  const from = run.now + second;
  const to = from + 4 * second;
  const inFlightBytes = Math.min(384 * kibibyte, nominalRate * 600 * millisecond);
  const capacity = goodput(yield* run.keepInFlight(inFlightBytes, () => run.now < to), from, to);
  const share = capacity / nominalRate;
  const measured = `the capacity is ${Math.round(capacity * 1_000)} KB/s, ${percent(share)} of the hardware's`;
  run.check("throughput-holds", share >= capacityShareMin, measured, `at least ${percent(capacityShareMin)}`);
  const calm = yield* run.offer(calmFactor * capacity, 2 * second);
  yield* run.settle(calm, 2 * run.service.timeout);
  const latency = latencyQuantile(calm, latencyShare);
  const normal = `below the capacity, writes take ${seconds(latency)}`;
  run.check("latency-recovers", Number.isFinite(latency), normal, "they are acknowledged");
  return { capacity, latency };
}

function checkThroughput(run: LoadRun, rate: number, { capacity }: Baseline): void {
  const measured = `under overload, writes are acknowledged at ${percent(rate / capacity)} of the capacity`;
  const holds = rate >= throughputShareMin * capacity;
  run.check("throughput-holds", holds, measured, `at least ${percent(throughputShareMin)}`);
}

/**
 * Offers a calm load for the recovery time. A quorum can outrun a follower or a bookie during a burst, and sending it
 * the backlog is part of the overload, so the calm continues while such a replica is more than a second behind.
 * A bookie may stay behind for longer than a follower, because it also flushes the burst to its entry logs. The latency
 * must be normal after `catchUpTimeMax` even then, and `checkBookies` bounds the rest of its lag.
 * @returns how long it has lasted.
 */
function* recover(run: LoadRun, rate: number): Task<Micros> {
  const { commitIndexes } = run;
  yield* run.offer(rate, recoveryTimeMax - second);
  for (let span = recoveryTimeMax; ; span += second) {
    const index = commitIndexes.highest;
    const haveBookiesCaughtUp = run.service.laggingAdds?.catchUp() ?? (() => true);
    yield* run.offer(rate, second);
    if (span < catchUpTimeMax && !haveBookiesCaughtUp()) continue;
    if (commitIndexes.haveAllReached(index)) return span;
    const measured = `${seconds(span)} after the overload, a follower is still behind`;
    const expected = `it catches up within ${seconds(catchUpTimeMax)}`;
    run.check("latency-recovers", span < catchUpTimeMax, measured, expected);
  }
}

/**
 * `bookies-catch-up`: under the calm load, no bookie stays more than a second behind for longer than its backlog
 * explains. A bookie writes each entry twice: to its journal, and later to an entry log. So its backlog is one write of
 * everything that is stored, and another of what it lacks, and the calm load takes twice its rate from the hardware.
 * Call it when the overload ends. @returns the check, which continues the calm load.
 */
function checkBookies(run: LoadRun, capacity: number): () => Task<void> {
  const { laggingAdds } = run.service;
  const from = run.now;
  const backlog = totalBytes(run.writes.filter(isAcknowledged)) + (laggingAdds?.bytes ?? 0);
  const rate = calmFactor * capacity;
  const spanMax = backlog / (Math.max(capacity, run.hardware.nominalRate) - 2 * rate);
  const expected = `it stores a backlog of ${Math.round(backlog / 1_000)} KB within ${seconds(spanMax)}`;
  return function* () {
    while (laggingAdds !== undefined) {
      const span = run.now - from;
      const haveCaughtUp = laggingAdds.catchUp();
      yield* run.offer(rate, second);
      if (haveCaughtUp()) return;
      const measured = `${seconds(span)} after the overload, a bookie is still behind`;
      run.check("bookies-catch-up", span < spanMax, measured, expected);
    }
  };
}

/** `latency-recovers`: soon after the load has fallen, writes are as fast as before. */
function* checkRecovery(run: LoadRun, { capacity, latency }: Baseline): Task<void> {
  const latencyMax = Math.max(3 * latency, latency + 300 * millisecond);
  const awaitBookies = checkBookies(run, capacity);
  const span = yield* recover(run, calmFactor * capacity);
  const writes = yield* run.offer(calmFactor * capacity, 2 * second);
  const until = run.now + latencyMax;
  yield* awaitBookies();
  yield* run.sleep(Math.max(0, until - run.now));
  const after = latencyQuantile(writes, latencyShare);
  const measured = `${seconds(span)} after the overload, writes take ${seconds(after)}`;
  run.check("latency-recovers", after <= latencyMax, measured, `at most ${seconds(latencyMax)}`);
}

function describeOutcomes(writes: readonly Write[]): string {
  const counts = new Map<string, number>();
  for (const { outcome } of writes) {
    const name = outcome === undefined ? "pending" : `${outcome.kind}${outcome.code && ` (${outcome.code})`}`;
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return `of ${writes.length} writes, ${[...counts].map(([name, count]) => `${count} are ${name}`).join(", ")}`;
}

/** Three times the capacity, and then 0.3 times. The excess must wait or be refused. */
export function* burst(run: LoadRun): Task<void> {
  const baseline = yield* measureBaseline(run);
  function* overload(): Task<Write[]> {
    const writes = yield* run.offer(burstFactor * baseline.capacity, burstSpan);
    checkThroughput(run, goodput(writes, run.now - steadySpan, run.now), baseline);
    if (!run.service.hasDeadlines) yield* run.settle(writes, 2 * burstFactor * burstSpan);
    yield* checkRecovery(run, baseline);
    return writes;
  }
  const writes = yield* run.countingCopies(run.servingLightClient(overload()));
  const unknown = writes.filter(({ outcome }) => (outcome?.kind ?? "unknown") === "unknown");
  const expected = `at most ${percent(unknownShareMax)} have an unknown outcome`;
  const holds = unknown.length <= unknownShareMax * writes.length;
  run.check("few-unknown-outcomes", holds, describeOutcomes(writes), expected);
}

/** Many calls at once, with a timeout that is long enough for all of them. */
export function* batch(run: LoadRun): Task<void> {
  const baseline = yield* measureBaseline(run);
  function* overload(): Task<void> {
    const from = run.now;
    const length = Math.ceil((baseline.capacity * batchSpan) / run.bodyBytes);
    const writes = Array.from({ length }, () => run.write(batchTimeout));
    yield* run.settle(writes, batchTimeout + second);
    run.check("batch-completes", writes.every(isAcknowledged), describeOutcomes(writes), "all succeed");
    checkThroughput(run, totalBytes(writes) / (run.now - from), baseline);
  }
  yield* run.countingCopies(run.servingLightClient(overload()));
  yield* checkRecovery(run, baseline);
}

/** Bursts and calm periods for as long as the faults last. Nothing is expected of their speed. */
export function* burstsDuringFaults(run: LoadRun): Task<void> {
  function* alternate(): Task<void> {
    for (let isBurst = true; !run.isHealed; isBurst = !isBurst) {
      const rate = (isBurst ? burstFactor : calmFactor) * run.hardware.nominalRate;
      yield* run.offer(rate, run.dice.between(1, isBurst ? 8 : 2) * second);
    }
  }
  yield* run.withLightClient(alternate());
}
