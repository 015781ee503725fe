/** What the clients observed. Times are milliseconds since the Unix epoch; all clocks agree. */
import type { Probe } from "./departures/check.ts";

export interface Call {
  readonly startedAt: number;
  /** `rejected` means that the server reported that the call had no effect. */
  outcome: "acknowledged" | "rejected" | "unknown";
  error?: string;
}

export interface Send extends Call {
  /** Unique. */
  readonly body: string;
  readonly messageGroup?: string;
  /** When a delayed message is due. */
  readonly dueAt?: number;
  /** What the producer decides about a transactional message. */
  readonly decision?: "commit" | "rollback";
  /** The offset in its queue, as the acknowledgement reported it. */
  offset?: number;
}

/** The consumer groups, each named after its kind of client. */
export type Group = "simple" | "push" | "pull";

export interface Delivery {
  readonly group: Group;
  readonly body: string;
  /** `QUEUE:OFFSET`. A message that was stored twice has two positions. */
  readonly position: string;
  readonly attempt: number;
  readonly at: number;
  /** The earliest time at which the message may be delivered again. */
  invisibleUntil: number;
  acknowledgement?: Call;
}

export interface History {
  readonly groups: readonly Group[];
  readonly sends: Send[];
  /** In the order of arrival. */
  readonly deliveries: Delivery[];
  /** The messages of the consumers that leave after the faults, on a topic of their own. */
  probes?: readonly Probe[];
}

/** The acknowledged sends that a group has not consumed yet. */
export function unconsumed({ sends, deliveries }: History, group: Group): Send[] {
  const consumed = deliveries.filter((one) => one.group === group && one.acknowledgement !== undefined);
  const bodies = new Set(consumed.map(({ body }) => body));
  return sends.filter(
    ({ body, outcome, decision }) =>
      outcome === "acknowledged" && decision !== "rollback" && !bodies.has(body),
  );
}
