import type { OtherBuild } from "#harness/other-build";
import type { Processes } from "#harness/servers/processes";

/** A build of quorumlog, and the processes of one group of cases that run from it. */
export interface Build extends OtherBuild {
  readonly processes: Processes;
  /** The clients that run in processes of their own, outside `processes`. */
  readonly clientPids: number[];
}

/** Does what is not measured. @returns the function to measure, which performs `count` operations. */
export type Prepare = (count: number) => Promise<() => Promise<unknown>>;

export interface Case {
  /** The operations of the small size. */
  readonly count: number;
  readonly prepare: Prepare;
  /** Its operations share nothing, so a larger size would show nothing new. */
  readonly hasOneSize?: true;
}

export type Cases = { readonly [name: string]: Case };

/** Starts the servers and clients that its cases share. */
export type Group = (build: Build) => Promise<Cases>;

/** No call may time out on a busy machine. */
export const timeoutMs = 120_000;

/** An election would fail the sends that have no session, and a busy machine must not cause one. */
export const patientElections: readonly string[] = ["electionTimeoutMsMin=4000", "electionTimeoutMsMax=6000"];

let names = 0;
/** For a topic, a stream or a lock. */
export const newName = (): string => `wide-${++names}`;

/** Runs `operation(0)` to `operation(count - 1)`, `width` at a time. */
export async function each(
  count: number,
  width: number,
  operation: (n: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await operation(next++);
  };
  await Promise.all(Array.from({ length: width }, lane));
}

/** A case that needs no preparation. */
export function repeating(count: number, width: number, operation: (n: number) => Promise<unknown>): Case {
  return { count, prepare: async (size) => () => each(size, width, operation) };
}

export function checkCount(actual: number, expected: number): void {
  if (actual !== expected) throw new Error(`expected ${expected} items, but got ${actual}`);
}

/** Reads to the end. @throws Error unless there are this many items. */
export async function readAll(items: AsyncIterable<unknown>, expected: number): Promise<void> {
  let count = 0;
  for await (const _ of items) count += 1;
  checkCount(count, expected);
}

/** @returns the client, which is closed before the servers are stopped. */
export function closing<Client extends { close(): Promise<unknown> }>(
  { processes }: Build,
  client: Client,
): Client {
  processes.onStop(() => client.close());
  return client;
}
