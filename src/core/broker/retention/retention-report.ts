import { type Micros, second } from "../../base/units.ts";
import type { BrokerContext } from "../context.ts";
import type { Subscription } from "../state/deliveries.ts";
import type { Backlog } from "./backlogs.ts";
import type { Carrier, Hold } from "./carrier.ts";

/** The messages that a limit has deleted before a group had finished them. */
export interface ExpiredMessages extends Subscription {
  readonly messages: number;
  /** Whether the last of them expired within a day. */
  readonly isRecent: boolean;
}

/** What a leader knows about unfinished messages. An empty group name stands for a topic without groups. */
export interface RetentionReport {
  /** The largest backlogs that are kept beyond the retention time. */
  readonly overdue: readonly Backlog[];
  /** The largest that a limit will soon delete. */
  readonly endangered: readonly Backlog[];
  /** The latest losses. */
  readonly expired: readonly ExpiredMessages[];
  /** Set while it cannot delete expired entries. */
  readonly held?: Hold | undefined;
}

const expiredMax = 20;
const recentAge: Micros = 24 * 3_600 * second;

export function retentionReportOf({ state, log }: BrokerContext, { plan, held }: Carrier): RetentionReport {
  const latest = [...state.expiredCounts.all()].sort((a, b) => b.at - a.at).slice(0, expiredMax);
  return {
    overdue: plan.overdue,
    endangered: plan.endangered,
    expired: latest.map(({ group, topic, count, at }) => ({
      group,
      topic,
      messages: count,
      isRecent: log.ageOf(at) < recentAge,
    })),
    held,
  };
}
