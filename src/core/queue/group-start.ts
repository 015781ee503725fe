import type { Task } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import type { LeaseTerms } from "./lease.ts";

const clockSamples = 3;

function ask(
  { leaders, topic, group }: LeaseTerms,
  brokerGroup: string,
  more: Fields = {},
  isOver: () => boolean = () => false,
): Task<RemotingCommand | undefined> {
  const fields = { consumerGroup: group, topic, ...more };
  return leaders.call(brokerGroup, { code: requests.startGroup, fields }, isOver);
}

/**
 * Lets a group that is new to a broker group start with the jobs that were stored since a time on this process's clock.
 * The end of the queues would not do: it moves while the worker connects, or waits for the topic or for those brokers.
 * @returns the last response; undefined once the worker has ended.
 */
export function* startGroupAt(
  terms: LeaseTerms,
  brokerGroup: string,
  requested: Micros,
): Task<RemotingCommand | undefined> {
  const first = yield* ask(terms, brokerGroup);
  if (first?.fields["now"] === undefined) return first;
  const elsewhere = yield* startElsewhere(terms, brokerGroup);
  if (typeof elsewhere !== "number") return elsewhere;
  const time = Math.min(requested, elsewhere);
  let timestamp = 0;
  for (let sample = 0; sample < clockSamples; sample++) {
    const response = yield* ask(terms, brokerGroup);
    if (response?.fields["now"] === undefined) return response;
    // Each estimate is early by the delay of its response, so no later job is skipped.
    const ageMs = Math.ceil((terms.clock.monotonic() - time) / millisecond);
    timestamp = Math.max(timestamp, Number(response.fields["now"]) - ageMs);
  }
  return yield* ask(terms, brokerGroup, { timestamp: String(timestamp) });
}

/**
 * When the group started in the topic's other broker groups. A group that has progress in any of them is not new, and is
 * owed every job since then. It may lack progress in one because that was added later, or because a worker crashed.
 * @returns infinity if it has started nowhere, minus infinity if it began with the oldest job, or a refusal.
 */
function* startElsewhere(terms: LeaseTerms, brokerGroup: string): Task<Micros | RemotingCommand> {
  const { clock, leaders } = terms;
  // One that is down delays the result only if no other knows the group.
  const others = (leaders.routes ?? [])
    .filter(({ name }) => name !== brokerGroup)
    .toSorted((a, b) => Number(a.leader === undefined) - Number(b.leader === undefined));
  for (const { name } of others) {
    let sentAt = clock.monotonic();
    const response = yield* ask(terms, name, {}, () => {
      sentAt = clock.monotonic();
      return leaders.routes?.some((route) => route.name === name) !== true;
    });
    if (response === undefined || response.fields["now"] !== undefined) continue;
    if (response.code !== responseCodes.success) return response;
    return sentAt - Number(response.fields["ageMs"] ?? Number.POSITIVE_INFINITY) * millisecond;
  }
  return Number.POSITIVE_INFINITY;
}
