import { type Micros, millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Subscription } from "../state/deliveries.ts";
import { isRetryTopic, ownerOf } from "../state/origins.ts";

/** The pops that wait for one group's messages of one topic. */
interface Waiters<Pop> extends Subscription {
  /** Longest waiting first, each with the timer that ends its wait. Never empty. */
  readonly pops: Map<Pop, Timer>;
  /** Armed for the next moment at which a message may become available without an entry. */
  alarm: Timer | undefined;
  /** Whether one of the pops is woken in the next turn. The events of one turn share it. */
  isWaking: boolean;
}

type Index<Pop> = Map<string, Map<string, Waiters<Pop>>>;

function unlink<Pop>(index: Index<Pop>, outer: string, inner: string): void {
  const waiters = index.get(outer);
  waiters?.delete(inner);
  if (waiters?.size === 0) index.delete(outer);
}

/** A smaller step of the wall clock only makes an alarm that much late. */
const clockStepMin: Micros = 20 * millisecond;

/**
 * The pops that have found no message. They cost nothing while they wait. An event wakes one pop of each group that it
 * concerns, and that pop wakes the next one if it leaves any message.
 */
export class WaitingPops<Pop extends Subscription> {
  private readonly clock: Clock;
  private readonly serve: (pop: Pop) => void;
  /** Both have the same entries: by topic and group, and by group and topic. No inner map is empty. */
  private readonly byTopic: Index<Pop> = new Map();
  private readonly byGroup: Index<Pop> = new Map();
  /** No alarm was armed with a smaller difference between the wall clock and the monotonic one. */
  private wallOffset: Micros = Number.POSITIVE_INFINITY;

  /** @param serve receives a pop that no longer waits. */
  constructor(clock: Clock, serve: (pop: Pop) => void) {
    this.clock = clock;
    this.serve = serve;
  }

  private of({ group, topic }: Subscription): Waiters<Pop> | undefined {
    return this.byTopic.get(topic)?.get(group);
  }

  /** @param until when it is served, unless an event wakes it earlier. */
  add(pop: Pop, until: Micros): void {
    const { group, topic } = pop;
    let waiters = this.of(pop);
    if (waiters === undefined) {
      waiters = { group, topic, pops: new Map(), alarm: undefined, isWaking: false };
      this.byTopic.getOrInsertComputed(topic, () => new Map()).set(group, waiters);
      this.byGroup.getOrInsertComputed(group, () => new Map()).set(topic, waiters);
    }
    waiters.pops.set(
      pop,
      this.clock.at(until, () => this.resume(pop)),
    );
  }

  /** @returns false if it was not waiting. */
  delete(pop: Pop): boolean {
    const waiters = this.of(pop);
    waiters?.pops.get(pop)?.cancel();
    if (waiters?.pops.delete(pop) !== true) return false;
    if (waiters.pops.size > 0) return true;
    waiters.alarm?.cancel();
    unlink(this.byTopic, pop.topic, pop.group);
    unlink(this.byGroup, pop.group, pop.topic);
    return true;
  }

  /** For each group that waits for a topic, the pop that a message would wake. */
  *firstOfEach(topic: string): Generator<Pop> {
    for (const { pops } of this.byTopic.get(topic)?.values() ?? []) yield pops.keys().next().value as Pop;
  }

  private resume(pop: Pop): void {
    this.delete(pop);
    this.serve(pop);
  }

  /** Wakes one pop of each subscription in a scope. A group's retry topic concerns its pops of every topic. */
  wake({ group, topic }: Partial<Subscription>): void {
    if (this.byTopic.size === 0) return;
    if (topic === undefined) {
      for (const topics of group === undefined ? this.byGroup.values() : [this.byGroup.get(group)])
        for (const waiters of topics?.values() ?? []) this.wakeOne(waiters);
      return;
    }
    if (isRetryTopic(topic)) this.wake({ group: ownerOf(topic) as string });
    const groups = this.byTopic.get(topic);
    if (group !== undefined) this.wakeOne(groups?.get(group));
    else for (const waiters of groups?.values() ?? []) this.wakeOne(waiters);
  }

  private wakeOne(waiters: Waiters<Pop> | undefined): void {
    if (waiters === undefined || waiters.isWaking) return;
    waiters.isWaking = true;
    this.clock.soon(() => {
      waiters.isWaking = false;
      const [first] = waiters.pops.keys();
      if (first !== undefined) this.resume(first);
    });
  }

  /** Replaces a subscription's alarm. @param atMs on the wall clock. */
  wakeAt(subscription: Subscription, atMs: number): void {
    const { clock } = this;
    const waiters = this.of(subscription);
    waiters?.alarm?.cancel();
    if (waiters === undefined || atMs === Number.POSITIVE_INFINITY) return;
    const offset = clock.wall() - clock.monotonic();
    this.wallOffset = Math.min(this.wallOffset, offset);
    const at = Math.max(atMs * millisecond - offset, clock.monotonic() + millisecond);
    waiters.alarm = clock.at(at, () => this.wakeOne(waiters));
  }

  /** Call regularly. No event reports that the wall clock has jumped forward, which would make the alarms late. */
  checkClock(): void {
    if (this.clock.wall() - this.clock.monotonic() < this.wallOffset + clockStepMin) return;
    this.wallOffset = Number.POSITIVE_INFINITY;
    this.wake({});
  }

  /** Removes and returns all. */
  clear(): readonly Pop[] {
    const all = [...this.byTopic.values()].flatMap((groups) =>
      [...groups.values()].flatMap(({ pops }) => [...pops.keys()]),
    );
    for (const pop of all) this.delete(pop);
    return all;
  }
}
