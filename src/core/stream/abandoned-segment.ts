import type { Task } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { ObservedAction } from "../io/events.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import { otherOwnerOf } from "./next-ledger.ts";
import { openLedger, type StreamPorts } from "./stream-ports.ts";

const checkInterval: Micros = second;

/**
 * Recovers a segment's ledger for a reader that waits for records whose writer died before it confirmed them.
 * Only recovery decides whether they are in the stream. A writer that holds the stream's lock is never fenced.
 */
export class AbandonedSegment {
  private readonly ports: StreamPorts;
  private readonly stream: string;
  private readonly ledgerId: bigint;
  private readonly isAwaited: () => boolean;
  private readonly task: PeriodicTask;

  /** @param isAwaited whether the reader is waiting for such records now. */
  constructor(ports: StreamPorts, stream: string, ledgerId: bigint, isAwaited: () => boolean) {
    this.ports = ports;
    this.stream = stream;
    this.ledgerId = ledgerId;
    this.isAwaited = isAwaited;
    this.task = new PeriodicTask(ports, {
      name: "segment-recovery",
      round: () => this.recover(),
      next: () => checkInterval,
    });
    this.task.runWithin(checkInterval);
  }

  private *recover(): Task<void> {
    const { ports, stream, ledgerId } = this;
    if (!this.isAwaited() || (yield* ports.store.isLocked(stream))) return;
    if ((yield* otherOwnerOf(ports, stream, ledgerId)) !== undefined) return;
    const about = [`ledger ${ledgerId}`, `stream ${stream}`];
    ports.events?.emit({
      action: "recovers the abandoned" satisfies ObservedAction,
      about,
      isHandOver: true,
    });
    (yield* openLedger(ports, ledgerId, true)).close();
  }

  close(): void {
    this.task.stop();
  }
}
