import { setTimeout as pause } from "node:timers/promises";
import { kibibyte, mebibyte } from "#core/base/units";
import { quantile } from "#harness/figures";
import { codeOf, ErrorCounts, eventually, inLanes, payload, range, within } from "./basics.ts";
import { openWriter, type Target, type Writer, type WriterOptions } from "./writers.ts";

const burstMs = 14_000;
const never = Number.POSITIVE_INFINITY;
const now = (): number => performance.now();

interface Write {
  readonly sentAt: number;
  doneAt: number;
  outcome: "ok" | "refused" | "unknown";
  code: string;
}

export interface Readback {
  readonly total: number;
  readonly acknowledged: number;
  readonly unknown: number;
  readonly lost: number;
  readonly duplicated: number;
  readonly storedRefused: number;
  readonly expiries: number;
  readonly errors: string;
}

/** The 90th percentile. A write that was not acknowledged counts as infinitely slow. */
function latencyOf(writes: readonly Write[]): number {
  const latencies = writes.map(({ outcome, sentAt, doneAt }) => (outcome === "ok" ? doneAt - sentAt : never));
  return latencies.length === 0
    ? never
    : quantile(
        latencies.sort((a, b) => a - b),
        0.9,
      );
}

/** The heavy client. Rates are in writes per second. */
export class Load {
  /** By id. */
  private readonly writes: Write[] = [];
  private writer: Writer | undefined;
  private bytes = 0;

  private get client(): Writer {
    if (this.writer === undefined) throw new Error("the load has no client yet");
    return this.writer;
  }

  async open(target: Target, bytes: number, options: WriterOptions): Promise<void> {
    this.writer = await openWriter(target, "heavy", options);
    this.bytes = bytes;
    await this.write();
  }

  /** The rate with 384 KiB in flight. */
  async capacity(): Promise<number> {
    const from = now() + 1_000;
    const to = from + 3_000;
    const lane = async (): Promise<void> => {
      for (; now() < to; await pause(0)) await this.write();
    };
    await Promise.all(range(Math.min(384, (384 * kibibyte) / this.bytes)).map(lane));
    return this.goodput(from, to);
  }

  async normalLatency(rate: number): Promise<number> {
    const first = this.writes.length;
    await this.offer(rate, 1_500);
    await this.settle(5_000);
    return latencyOf(this.writes.slice(first + rate / 2));
  }

  /** @returns the goodput of its last 5 s. */
  async burst(rate: number): Promise<number> {
    await this.offer(rate, burstMs);
    return this.goodput(now() - 5_000, now());
  }

  /**
   * Makes all calls at once. The goodput counts from the last one.
   * @param hasOwnThread Apache's clients do their I/O on another thread, so their stand-ins get turns meanwhile.
   */
  async batch(count: number, hasOwnThread: boolean): Promise<{ goodput: number; callsCpuMs: number }> {
    const cpuBefore = process.cpuUsage();
    const started: Promise<void>[] = [];
    while (started.push(this.write()) < count)
      if (hasOwnThread && started.length % 1_000 === 0) await pause(0);
    const all = Promise.all(started);
    await pause(0);
    const [from, { user, system }] = [now(), process.cpuUsage(cpuBefore)];
    await within(100_000, all);
    return { goodput: this.goodput(from, now()), callsCpuMs: (user + system) / 1_000 };
  }

  fill(count: number): Promise<void> {
    return inLanes(count, Math.ceil(mebibyte / this.bytes), () => this.write());
  }

  async settle(ms: number): Promise<void> {
    await eventually(ms, () => this.writes.every(({ doneAt }) => doneAt !== never));
  }

  /** @returns after how long the latency was normal for two seconds; Infinity if not within 12 s. */
  async recovery(rate: number, normalMs: number): Promise<number> {
    const [from, first] = [now(), this.writes.length];
    const latencyMax = Math.max(3 * normalMs, normalMs + 300);
    let [start, recoveryMs] = [from, never];
    await this.offer(rate, 14_100 + latencyMax, () => {
      if (now() < start + 2_000 + latencyMax) return false;
      const some = this.writes.slice(first).filter(({ sentAt }) => sentAt >= start && sentAt < start + 2_000);
      if (latencyOf(some) <= latencyMax) recoveryMs = start - from;
      start += 500;
      return recoveryMs !== never;
    });
    return recoveryMs;
  }

  /** @returns how many of its writes it has read in that time. */
  async read(ms: number): Promise<number> {
    let count = 0;
    const readAll = async (): Promise<void> => {
      for await (const id of this.client.read()) if (id >= 0) count += 1;
    };
    await within(ms, readAll());
    return count;
  }

  async readBack(): Promise<Readback> {
    const { writes } = this;
    const copies = writes.map(() => 0);
    for await (const id of this.client.read()) if (id >= 0) copies[id] = (copies[id] ?? 0) + 1;
    const count = (test: (outcome: Write["outcome"], copies: number) => boolean): number =>
      writes.filter(({ outcome }, id) => test(outcome, copies[id] ?? 0)).length;
    const errors = new ErrorCounts();
    for (const { outcome, code } of writes) if (outcome !== "ok") errors.add(code);
    return {
      total: writes.length,
      acknowledged: count((outcome) => outcome === "ok"),
      unknown: count((outcome) => outcome === "unknown"),
      lost: count((outcome, stored) => outcome === "ok" && stored === 0),
      duplicated: count((_, stored) => stored > 1),
      storedRefused: count((outcome, stored) => outcome === "refused" && stored > 0),
      expiries: this.client.expiries?.() ?? 0,
      errors: errors.text,
    };
  }

  private write(): Promise<void> {
    const write: Write = { sentAt: now(), doneAt: never, outcome: "unknown", code: "no response" };
    return this.client.write(payload(this.writes.push(write) - 1, this.bytes)).then(
      () => void Object.assign(write, { doneAt: now(), outcome: "ok" }),
      (error) => {
        const outcome = (error.retry ?? "unknown") === "unknown" ? "unknown" : "refused";
        Object.assign(write, { doneAt: now(), outcome, code: codeOf(error) });
      },
    );
  }

  /** An open loop: it does not wait for responses. */
  private async offer(rate: number, ms: number, isDone: () => boolean = () => false): Promise<void> {
    const [from, first] = [now(), this.writes.length];
    for (; now() - from < ms && !isDone(); await pause(5))
      while (this.writes.length - first < ((now() - from) * rate) / 1_000) void this.write();
  }

  private goodput(from: number, to: number): number {
    const some = this.writes.filter(
      ({ outcome, doneAt }) => outcome === "ok" && doneAt >= from && doneAt < to,
    );
    return (1_000 * some.length) / (to - from);
  }
}
