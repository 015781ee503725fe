import { LogError } from "../../../core/base/errors.ts";
import { runSteps, runTask, type Task } from "../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import {
  type InvisibleMessage,
  type ParkedMessage,
  type Parking,
  Renewals,
  type RenewalTimes,
} from "../../../core/broker/client/renewals.ts";
import type { ParkedLease } from "../../../core/broker/consume/parked-leases.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { fromJson } from "../../../core/broker/state/entries.ts";
import { pause } from "../../../core/io/pause.ts";
import { type Popped, poppedIn } from "../../../core/queue/fetcher.ts";
import { TopicLeaders } from "../../../core/queue/topic-leaders.ts";
import { groupName } from "../broker/describe.ts";
import type { QueueProcess } from "./queue-process.ts";

export const pushTopic = "pushed";
/** Shorter than the real ones. The longest processing time still exceeds the 120 s for which a broker awaits an adoption. */
export const pushTimes: RenewalTimes = {
  periodMs: 12_000,
  checkMs: 1_000,
  processingMsMax: 150_000,
  reconnectMsMax: 3_000,
};
const leaderWait: Micros = 2_800 * millisecond;

/** A push consumer, as its proxy sees it. */
export interface PushClient {
  readonly id: string;
  readonly group: string;
}

/** One run of a gRPC proxy: the real `Renewals`, whose clients call it directly instead of over gRPC. */
export class ProxyProcess {
  readonly process: QueueProcess;
  readonly renewals: Renewals = new Renewals(undefined, pushTimes);
  isAccepting = true;
  private readonly leaders: TopicLeaders;
  private readonly renewalFailed: (group: string, receipt: string) => void;
  private callsInFlight = 0;

  /** @param renewalFailed no leader has responded to a renewal. */
  constructor(process: QueueProcess, renewalFailed: (group: string, receipt: string) => void) {
    this.process = process;
    this.renewalFailed = renewalFailed;
    this.leaders = new TopicLeaders(process.context, pushTopic);
    const check = (): void => {
      this.renewals.renewDue(this.now());
      process.after(pushTimes.checkMs * millisecond, check);
    };
    process.after(0, check);
  }

  /** In milliseconds. */
  readonly now = (): number => this.process.context.clock.monotonic() / millisecond;

  private *ask(code: number, { group }: PushClient, more: Fields): Task<RemotingCommand | undefined> {
    const { clock } = this.process.context;
    const deadline = clock.monotonic() + leaderWait;
    const fields = { consumerGroup: group, topic: pushTopic, ...more };
    this.callsInFlight += 1;
    const response = yield* this.leaders.call(
      groupName,
      { code, fields },
      () => clock.monotonic() >= deadline,
    );
    this.callsInFlight -= 1;
    return response;
  }

  private *hold(
    client: PushClient,
    receipt: string,
    ms: number,
    parking: Parking | undefined,
  ): Task<boolean> {
    const response = yield* this.ask(requests.changeInvisibleTime, client, {
      extraInfo: receipt,
      invisibleTime: String(ms),
      ...(parking && { parkedFor: client.id, ...parking }),
    });
    if (response !== undefined) return response.code === responseCodes.success;
    this.renewalFailed(client.group, receipt);
    throw new LogError("unavailable", "no leader has responded");
  }

  private invisibleMessage(client: PushClient, receipt: string): InvisibleMessage {
    return {
      client: client.id,
      receipt: `${client.group} ${receipt}`,
      hold: (ms, parking, done) =>
        runTask(this.hold(client, receipt, ms, parking), (error, isHeld) => done(error, isHeld === true)),
    };
  }

  *receive(client: PushClient, attemptId: string, count: number): Task<readonly Popped[]> {
    const attempt = this.renewals.begin(client.id, attemptId, this.now());
    const fields = { maxMsgNums: String(count), invisibleTime: String(pushTimes.periodMs) };
    const response = yield* this.ask(requests.popMessage, client, fields);
    if (response?.code !== responseCodes.success) return [];
    const deliveries = poppedIn(groupName, response);
    for (const { receipt } of deliveries)
      this.renewals.add(this.invisibleMessage(client, receipt), this.now(), attempt);
    return deliveries;
  }

  *acknowledge(client: PushClient, receipt: string): Task<void> {
    yield* this.renewals.end(`${client.group} ${receipt}`);
    yield* this.ask(requests.ackMessage, client, { extraInfo: receipt });
  }

  /** As for a consumer's periodic request for its assignment. */
  adopt(client: PushClient): void {
    const subscription = { client: client.id, subscription: client.group };
    runSteps(
      this.renewals.adopt(
        subscription,
        (done) => runTask(this.parkedFor(client), (error, parked = []) => done(error, parked)),
        this.now,
      ),
    );
  }

  private *parkedFor(client: PushClient): Task<readonly ParkedMessage[]> {
    const response = yield* this.ask(requests.listParkedLeases, client, { parkedFor: client.id });
    if (response?.code !== responseCodes.success)
      throw new LogError("unavailable", "no leader has responded");
    return fromJson<ParkedLease[]>(response.body).map((lease) => ({
      ...lease,
      ...this.invisibleMessage(client, lease.receipt),
    }));
  }

  /** The steps of a planned stop, up to the exit. */
  *drain(): Task<void> {
    this.process.host.events.emit({ action: "hands over its leases", about: [], values: {} });
    yield* this.renewals.park(this.now);
    this.isAccepting = false;
    while (this.callsInFlight > 0) yield* pause(this.process.context.clock, 10 * millisecond);
  }
}
