import { type Micros, second } from "../../../../core/base/units.ts";
import { aboutLock } from "../../../../core/broker/objects.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { driftMax } from "../../../engine/wrong-clocks.ts";
import { type LockRequest, lockKeys } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { type Frame, parse } from "../model/frames.ts";
import type { MonitorContext } from "./context.ts";
import type { Pending } from "./link.ts";
import type { AppendResult } from "./log-tap.ts";

const lockTime = 60 * second;
/** For how long Apache's consumers rely on a lock. */
const relianceTime = 30 * second;

/** The last grant of a lock that a client has seen, from any broker. */
export interface SeenGrant {
  readonly client: string;
  /** When its request arrived, in true time. */
  readonly since: Micros;
}

/** Checks that no two clients rely on one queue lock, and that a free or abandoned lock is granted. */
export class LockMonitor {
  private readonly context: MonitorContext;
  /** For each lock, when this leader first had a request for its grant, or last from its holder. */
  private readonly renewals = new Map<string, { readonly version: number; readonly at: Micros }>();
  /** When the group was last seen in a format whose locks are not in the log. */
  private unloggedAt: Micros = Number.NEGATIVE_INFINITY;
  private appendsInFlight = 0;
  private failures = 0;

  constructor(context: MonitorContext) {
    this.context = context;
  }

  /** As `LogObserver.unannounced`. */
  proposed(): (result: AppendResult) => void {
    this.appendsInFlight += 1;
    return (result) => {
      this.appendsInFlight -= 1;
      if ("failure" in result) this.failures += 1;
    };
  }

  expect({ code, body }: Frame): Pending {
    const { context, failures } = this;
    const { seenGrants } = context.history;
    const request = parse<LockRequest>(body);
    const [client, keys] = [request.clientId, lockKeys(request)];
    const mayWait = (): boolean => this.appendsInFlight > 0 || context.isConfirming();
    const failedReadIndexes = context.failedReadIndexes();
    if (code === requests.unlockQueues) {
      for (const key of keys) if (seenGrants.get(key)?.client === client) seenGrants.delete(key);
      return {
        mayWait,
        check: ({ code }) =>
          code === codes.success || this.failures > failures ? undefined : "the unlock fails",
      };
    }
    const grant = { client, since: context.history.now() };
    const available = new Map(
      keys.filter((key) => this.isAvailable(key, client)).map((key) => [key, this.changedAt(key)]),
    );
    return {
      mayWait,
      check: (response, isLate) => {
        if (response.code === codes.notServing && context.failedReadIndexes() > failedReadIndexes)
          return undefined;
        if (response.code !== codes.success) return `the code is ${response.code}`;
        if (isLate) return undefined;
        const { lockOKMQSet: mqSet } = parse<{ lockOKMQSet: LockRequest["mqSet"] }>(response.body);
        const granted = lockKeys({ ...request, mqSet });
        for (const key of granted) this.granted(key, grant);
        const denied = [...available].find(
          ([key, at]) => !granted.includes(key) && this.changedAt(key) === at,
        );
        if (denied !== undefined && this.failures === failures) return `${denied[0]} is free, but is denied`;
        return granted.every((key) => keys.includes(key)) ? undefined : "a lock is granted without a request";
      },
    };
  }

  private changedAt(key: string): number {
    return this.context.state().locks.get(key)?.version ?? -1;
  }

  /** Whether nothing excuses a denial, unless the lock changes before the response. */
  private isAvailable(key: string, client: string): boolean {
    const { context } = this;
    const [now, state] = [context.monotonic(), context.state()];
    const { client: holder, version = -1 } = state.locks.get(key) ?? {};
    const known = this.renewals.get(key);
    const at = known?.version === version && holder !== client ? known.at : now;
    this.renewals.set(key, { version, at });
    this.tick();
    return now > this.unloggedAt + 2 * lockTime && (holder === undefined || now > at + lockTime);
  }

  private granted(key: string, grant: SeenGrant): void {
    const { history, fail } = this.context;
    const last = history.seenGrants.get(key);
    const age = history.now() - (last?.since ?? 0);
    if (last !== undefined && last.client !== grant.client && age * driftMax < relianceTime)
      fail("broker-lock", [aboutLock(key)], `${grant.client} gets it while ${last.client} relies on it`);
    history.seenGrants.set(key, grant);
  }

  tick(): void {
    if (this.context.state().format < 4) this.unloggedAt = this.context.monotonic();
  }

  steppedDown(): void {
    this.renewals.clear();
  }
}
