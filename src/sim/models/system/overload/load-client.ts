import type { Micros } from "../../../../core/base/units.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import type { Outcome, Writer } from "./loaded-service.ts";
import { type Mark, markedBody } from "./marks.ts";

/** One call, as its client has seen it. Times are those of the world. */
export interface Write extends Mark {
  readonly bytes: number;
  readonly calledAt: Micros;
  /** Infinity, and no outcome, until the call has ended. */
  endedAt: Micros;
  outcome: Outcome | undefined;
}

export const isAcknowledged = ({ outcome }: Write): boolean => outcome?.kind === "acknowledged";

/** A write that has not been acknowledged counts as infinitely slow. */
export function latencyQuantile(writes: readonly Write[], share: number): Micros {
  const latencies = writes
    .map((write) => (isAcknowledged(write) ? write.endedAt - write.calledAt : Number.POSITIVE_INFINITY))
    .sort((a, b) => (a < b ? -1 : Number(a > b)));
  return latencies[Math.ceil(latencies.length * share) - 1] ?? Number.POSITIVE_INFINITY;
}

/** The bytes per microsecond of the writes that were acknowledged in [from, to). */
export function goodput(writes: readonly Write[], from: Micros, to: Micros): number {
  const counted = writes.filter(
    (write) => isAcknowledged(write) && write.endedAt >= from && write.endedAt < to,
  );
  return totalBytes(counted) / (to - from);
}

export function totalBytes(writes: readonly Write[]): number {
  return writes.reduce((sum, { bytes }) => sum + bytes, 0);
}

interface Held {
  readonly body: Uint8Array;
  readonly start: () => void;
}

/** Records the writes of one client. Like the client libraries, it holds calls while the client's queue is full. */
export class LoadClient {
  /** By sequence. */
  readonly writes: Write[] = [];
  private readonly world: ServiceWorld;
  private readonly host: ClientHost;
  private readonly writer: Writer;
  /** In call order. */
  private readonly held = new Set<Held>();

  constructor(world: ServiceWorld, host: ClientHost, writer: Writer) {
    this.world = world;
    this.host = host;
    this.writer = writer;
  }

  get id(): number {
    return this.host.client;
  }

  /** @param ended is called in a later turn. */
  write(bytes: number, timeout: Micros, ended?: () => void): Write {
    const { clock } = this.host;
    const write: Write = {
      client: this.id,
      sequence: this.writes.length,
      bytes,
      calledAt: this.world.now(),
      endedAt: Number.POSITIVE_INFINITY,
      outcome: undefined,
    };
    this.writes.push(write);
    const deadline = clock.monotonic() + timeout;
    const end = (outcome: Outcome): void => {
      if (write.outcome !== undefined) return;
      write.outcome = outcome;
      write.endedAt = this.world.now();
      timer.cancel();
      clock.soon(() => {
        this.startHeld();
        ended?.();
      });
    };
    let withdraw: (() => boolean) | undefined = () => this.held.delete(held);
    const timer = clock.at(deadline, () => {
      if (withdraw !== undefined) end({ kind: withdraw() ? "refused" : "unknown", code: "timeout" });
    });
    const held: Held = {
      body: markedBody(write, bytes),
      start: () => {
        withdraw = this.writer.write(held.body, Math.max(1, deadline - clock.monotonic()), end);
      },
    };
    this.held.add(held);
    this.startHeld();
    return write;
  }

  private startHeld(): void {
    for (const held of this.held) {
      if (!this.writer.hasSpaceFor(held.body)) return;
      this.held.delete(held);
      held.start();
    }
  }
}
