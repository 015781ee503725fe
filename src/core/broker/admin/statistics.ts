import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { Meter, type Window } from "./meter.ts";
import { Rate } from "./rate.ts";

/** For each kind of traffic. A meter takes up to 3 KiB. */
export const metersMax = 5_000;
/** At the limit, meters that were idle for this long make way for new ones. */
const idleTime: Micros = 600 * second;
const sweepInterval: Micros = 60 * second;
/** The upper bounds of RocketMQ's classes of send latency. One more class has no bound. */
const latencyBoundsMs = [1, 10, 50, 100, 200, 500, 1_000, 2_000, 3_000, 4_000, 5_000, 10_000] as const;

/** Meters by topic and group. Nested maps spare each request the cost of building a key. */
class Meters {
  private readonly byGroup = new Map<string, Map<string, Meter>>();
  private size = 0;
  private nextSweep: Micros = 0;

  get(topic: string, group: string): Meter | undefined {
    return this.byGroup.get(group)?.get(topic);
  }

  /** @returns undefined at the limit. */
  use(topic: string, group: string, now: Micros): Meter | undefined {
    const known = this.get(topic, group);
    if (known !== undefined) return known;
    if (this.size === metersMax && now >= this.nextSweep) this.sweep(now);
    if (this.size === metersMax) return undefined;
    const meter = new Meter();
    this.byGroup.set(group, (this.byGroup.get(group) ?? new Map<string, Meter>()).set(topic, meter));
    this.size += 1;
    return meter;
  }

  private sweep(now: Micros): void {
    this.nextSweep = now + sweepInterval;
    for (const [group, meters] of this.byGroup) {
      for (const [topic, { activeUntil }] of meters)
        if (now - activeUntil > idleTime && meters.delete(topic)) this.size -= 1;
      if (meters.size === 0) this.byGroup.delete(group);
    }
  }
}

/** The traffic that this process has served. It is not replicated. */
export class Statistics {
  readonly stored: Meter = new Meter();
  readonly delivered: Meter = new Meter();
  readonly deliveryRate: Rate;
  /** Reads that returned messages, and pulls that found none. */
  readonly foundRate: Rate;
  readonly missRate: Rate;
  latencyMsMax = 0;
  private readonly clock: Clock;
  private readonly latencyClasses = Array.from({ length: latencyBoundsMs.length + 1 }, () => new Meter());
  private readonly puts = new Meters();
  private readonly gets = new Meters();
  private readonly sendBacks = new Meters();

  constructor(clock: Clock) {
    this.clock = clock;
    this.deliveryRate = new Rate(clock);
    this.foundRate = new Rate(clock);
    this.missRate = new Rate(clock);
  }

  put(topic: string, messages: number, bytes: number, startedAt: Micros): void {
    const now = this.clock.monotonic();
    this.stored.add(now, messages, bytes);
    this.puts.use(topic, "", now)?.add(now, messages, bytes);
    const ms = (now - startedAt) / millisecond;
    let at = 0;
    while (ms >= (latencyBoundsMs[at] ?? Number.POSITIVE_INFINITY)) at += 1;
    this.latencyClasses[at]?.add(now, messages, bytes);
    this.latencyMsMax = Math.max(this.latencyMsMax, ms);
  }

  /** The sends of the last minute, by class of latency. Apache's exporter parses these as 32-bit integers. */
  get latencies(): readonly number[] {
    return this.latencyClasses.map((meter) => meter.over("minute", this.clock.monotonic()).requests);
  }

  got(topic: string, group: string, messages: number, bytes: number): void {
    const now = this.clock.monotonic();
    this.deliveryRate.add(messages);
    this.foundRate.add(1);
    this.delivered.add(now, messages, bytes);
    this.gets.use(topic, group, now)?.add(now, messages, bytes);
  }

  sentBack(topic: string, group: string): void {
    const now = this.clock.monotonic();
    this.sendBacks.use(topic, group, now)?.add(now, 1, 0);
  }

  /** Messages per second that a topic received in the last minute. */
  putRate(topic: string): number {
    return this.rateOf([this.puts.get(topic, "")]);
  }

  /** As `putRate`, for the messages that a group received from these topics. */
  getRate(group: string, topics: readonly string[]): number {
    return this.rateOf(topics.flatMap((topic) => this.gets.get(topic, group) ?? []));
  }

  private rateOf(meters: readonly (Meter | undefined)[]): number {
    const now = this.clock.monotonic();
    const windows = meters.flatMap((meter) => meter?.over("minute", now) ?? []);
    return windows.reduce((sum, { messages }) => sum + messages, 0) / (windows[0]?.seconds ?? 1);
  }

  /** RocketMQ's `BrokerStatsData`. @param key `TOPIC`, or `TOPIC@GROUP`. @returns undefined without traffic. */
  view(name: string, key: string): object | undefined {
    const [, kind = "", unit] = /^(\w+)_(NUMS|SIZE)$/.exec(name) ?? [];
    const meter = this.meterOf(kind, key);
    if (meter === undefined) return undefined;
    const item = (window: Window): object => {
      const { messages, bytes, requests, seconds } = meter.over(window, this.clock.monotonic());
      const sum = unit === "SIZE" ? bytes : messages;
      return { sum, tps: sum / seconds, avgpt: sum / Math.max(1, requests) };
    };
    return { statsMinute: item("minute"), statsHour: item("hour"), statsDay: item("day") };
  }

  private meterOf(kind: string, key: string): Meter | undefined {
    const [topic = "", group = ""] = key.split("@");
    switch (kind) {
      case "BROKER_PUT":
        return this.stored;
      case "BROKER_GET":
        return this.delivered;
      case "TOPIC_PUT":
        return this.puts.get(topic, group);
      case "GROUP_GET":
        return this.gets.get(topic, group);
      case "SNDBCK_PUT":
        return this.sendBacks.get(topic, group);
      default:
        return undefined;
    }
  }
}
