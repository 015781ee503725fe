import type { Task } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { requests } from "../broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import type { LeaseTerms } from "./lease.ts";

const clockSamples = 3;

/**
 * Lets a group that is new to a broker group start with the jobs that were stored since a time on this process's clock.
 * The end of the queues would not do: it moves while the worker connects, or waits for the topic or for those brokers.
 * @returns the last response; undefined once the worker has ended.
 */
export function* startGroupAt(
  { clock, leaders, topic, group }: LeaseTerms,
  brokerGroup: string,
  time: Micros,
): Task<RemotingCommand | undefined> {
  const ask = (more: Fields): Task<RemotingCommand | undefined> =>
    leaders.call(
      brokerGroup,
      { code: requests.startGroup, fields: { consumerGroup: group, topic, ...more } },
      () => false,
    );
  let timestamp = 0;
  for (let sample = 0; sample < clockSamples; sample++) {
    const response = yield* ask({});
    if (response?.fields["now"] === undefined) return response;
    // Each estimate is early by the delay of its response, so no later job is skipped.
    const ageMs = Math.ceil((clock.monotonic() - time) / millisecond);
    timestamp = Math.max(timestamp, Number(response.fields["now"]) - ageMs);
  }
  return yield* ask({ timestamp: String(timestamp) });
}
