import type { Task } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import { keptBacklogFormatVersion, sharedProgressFormatVersion } from "../storage/format/format.ts";
import type { BrokerContext } from "./context.ts";
import { isIncomplete } from "./index/message-index.ts";
import type { IndexRebuilder } from "./index/rebuilder.ts";
import { DelayedDelivery } from "./produce/delayed-delivery.ts";
import { Carrier } from "./retention/carrier.ts";
import { expireMessages } from "./retention/expiry.ts";
import { upgradeToFiveEntry, upgradeToFourEntry } from "./state/entries.ts";

/** Bounds on the interval between rounds. Within them, the earliest due time decides. */
const intervalMin: Micros = 20 * millisecond;
const intervalMax: Micros = 200 * millisecond;
const expireEvery: Micros = second;
/** A leader that rebuilds its index for this long hands over. Every broker may be rebuilding, so it seldom does. */
const rebuildPatience: Micros = 5 * second;
const handOverInterval: Micros = 600 * second;

/** The entry that switches the group to the latest format that every member reads; undefined if there is none yet. */
export function nextUpgrade({ state, log }: BrokerContext): Uint8Array | undefined {
  if (state.format < 5 && log.requireFormat(keptBacklogFormatVersion)) return upgradeToFiveEntry;
  return state.format < 4 && log.requireFormat(sharedProgressFormatVersion) ? upgradeToFourEntry : undefined;
}

/** The leader's timed work. Each kind reads what the others change, so they take turns. */
export class LeaderWork {
  private readonly context: BrokerContext;
  private readonly rebuilder: IndexRebuilder;
  private readonly delayed: DelayedDelivery;
  readonly carrier: Carrier;
  private timer: Timer | undefined;
  private readonly task: PeriodicTask;
  private nextExpiry: Micros = 0;
  private nextHandOver: Micros = 0;

  constructor(context: BrokerContext, rebuilder: IndexRebuilder) {
    this.context = context;
    this.rebuilder = rebuilder;
    this.delayed = new DelayedDelivery(context);
    this.carrier = new Carrier(context);
    this.task = new PeriodicTask(context, {
      name: "message-scheduling",
      round: () => this.round(),
      next: ({ fault }) => {
        // A gap in the index is the only expected fault. `poll` starts the next round.
        if (fault !== undefined && !isIncomplete(fault)) throw fault;
        return undefined;
      },
    });
  }

  /** Call when the broker becomes the leader. */
  start(): void {
    this.delayed.reset();
    this.carrier.reset();
    this.deferHandOver(rebuildPatience);
    this.poll();
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.context.tasks?.forget(this.task);
    this.carrier.plan.stop();
  }

  /** Between rounds: the time before which the leader looks for no delayed message. */
  get nextDue(): number | undefined {
    return this.task.isRunning ? undefined : this.delayed.nextDue;
  }

  private poll(): void {
    const { clock } = this.context;
    this.timer?.cancel();
    const wait = this.delayed.nextDue * millisecond - clock.wall();
    this.timer = clock.at(clock.monotonic() + Math.min(intervalMax, Math.max(intervalMin, wait)), () =>
      this.poll(),
    );
    this.handOverIfIncomplete();
    if (!this.task.isRunning) this.task.run();
  }

  private deferHandOver(time: Micros): void {
    this.nextHandOver = Math.max(this.nextHandOver, this.context.clock.monotonic() + time);
  }

  /** Until its index is complete, a leader cannot serve some messages, and releases no delayed ones. */
  private handOverIfIncomplete(): void {
    const { state, log, clock, warn } = this.context;
    if (state.formerQueues !== undefined || this.rebuilder.gaps.length === 0)
      return this.deferHandOver(rebuildPatience);
    if (clock.monotonic() < this.nextHandOver) return;
    this.deferHandOver(handOverInterval);
    warn("Transferring leadership, because this broker's message index is still being rebuilt.");
    clock.soon(() => log.handOver());
  }

  /** One batch of each kind at a time: under a steady load, some message is always due. */
  private *round(): Task<void> {
    const upgrade = nextUpgrade(this.context);
    if (upgrade !== undefined) yield* this.context.log.commit([upgrade]);
    while (this.timer !== undefined) {
      const hasReleased = yield* this.delayed.release();
      yield* this.expire();
      const hasCarried = this.timer !== undefined && (yield* this.carrier.step());
      if (!hasReleased && !hasCarried) return;
    }
  }

  private *expire(): Task<void> {
    const { clock } = this.context;
    if (this.timer === undefined || clock.monotonic() < this.nextExpiry) return;
    this.nextExpiry = clock.monotonic() + expireEvery;
    yield* expireMessages(this.context, this.carrier);
  }
}
