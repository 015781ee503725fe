import { millisecond } from "../../../../core/base/units.ts";
import { aboutSubscription } from "../../../../core/broker/objects.ts";
import type { Adoption } from "../../../../core/broker/state/takes.ts";
import type { MonitorContext } from "./context.ts";

/** Checks that a waiting pop does not leave its group's retry topic unread. The state's model checks what is adopted. */
export class AdoptionModel {
  private readonly context: MonitorContext;
  /** For each group, the ticks for which it has been neglected. */
  private neglected = new Map<string, number>();
  private inFlight = 0;
  private failures = 0;

  constructor(context: MonitorContext) {
    this.context = context;
  }

  proposed({ group, openMax }: Adoption): (() => void) | string {
    if (openMax !== this.context.unacknowledgedMax)
      return "the adoption does not carry the limit of this broker";
    this.neglected.delete(group);
    this.inFlight += 1;
    return () => {
      this.inFlight -= 1;
    };
  }

  private hasRetries(group: string): boolean {
    const [state, topic] = [this.context.state(), `%RETRY%${group}`];
    const popped = state.subscription(group, topic);
    const nextOf = (id: number) =>
      popped === undefined ? state.committed(group, topic, id) : popped.next[id];
    return (
      ((state.topics.get(topic)?.permission ?? 0) & 4) !== 0 &&
      (popped?.open.length ?? 0) < this.context.unacknowledgedMax &&
      state.readQueues(topic).some(({ id, first, all }) => Math.max(first, nextOf(id) ?? 0) < all.length)
    );
  }

  /** @param groups those with a waiting pop. */
  tick(groups: readonly string[]): void {
    const { context, neglected } = this;
    const { failures, reads } = context.log;
    const isAble = context.isServing() && failures === this.failures;
    const step = Number(reads === 0 && this.inFlight === 0);
    this.failures = failures;
    this.neglected = new Map();
    for (const group of isAble ? groups.filter((one) => this.hasRetries(one)) : []) {
      const ticks = (neglected.get(group) ?? 0) + step;
      this.neglected.set(group, ticks);
      if (ticks > context.ticksFor(100 * millisecond))
        context.fail(
          "broker-progress",
          [aboutSubscription(group, `%RETRY%${group}`)],
          "a pop waits, but its group's retries are not read",
        );
    }
  }
}
