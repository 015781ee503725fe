import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import type { Admin } from "./admin-client.ts";

export interface ExpectedBroker {
  /** The name of its broker group. */
  readonly name: string;
  readonly port: number;
}

const pollMs = 50;

/**
 * Waits until the name server lists the brokers, and a leader for each of their groups. A broker reports that it has
 * started before the election, but clients can use its group only after the leader has registered.
 * @returns undefined once that is so; otherwise what is still missing after `msMax`.
 */
export async function awaitBrokers(
  admin: Admin,
  brokers: readonly ExpectedBroker[],
  msMax: number,
): Promise<string | undefined> {
  for (const until = performance.now() + msMax; ; await pause(pollMs)) {
    const missing = await missingFrom(admin, brokers);
    if (missing === undefined || performance.now() >= until) return missing;
  }
}

async function missingFrom(admin: Admin, brokers: readonly ExpectedBroker[]): Promise<string | undefined> {
  try {
    const groups = await admin.brokers();
    const addressesOf = (name: string) => groups[name]?.brokerAddrs ?? {};
    const unlisted = brokers.filter(
      ({ name, port }) => !Object.values(addressesOf(name)).some((address) => address.endsWith(`:${port}`)),
    );
    if (unlisted.length > 0)
      return `the name server lists no broker on port ${unlisted.map(({ port }) => port).join(", ")}`;
    const leaderless = brokers.find(({ name }) => addressesOf(name)["0"] === undefined);
    return leaderless && `the broker group ${leaderless.name} has no leader`;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    return error.message;
  }
}
