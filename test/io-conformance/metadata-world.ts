import type { Done } from "#core/base/task";
import type { Metadata } from "#core/io/metadata";

/** An ensemble with clients of the metadata port. */
export interface MetadataWorld {
  /** A client with a session of its own. */
  open(): Promise<Metadata>;
  /** Makes a client vanish without closing, so that its session expires by timeout. */
  vanish(client: Metadata): void;
  /** Longest time from a client's disappearance to the end of its session, in microseconds. */
  readonly expiry: number;
  /** Set if the limits of the servers are scaled down. */
  readonly dataBytesMax?: number;
  /**
   * Runs the world until `until` holds. Rejects if that takes more than a few seconds of the world's time.
   */
  settle(until: () => boolean, within?: number): Promise<void>;
  dispose(): Promise<void>;
}

export type MakeMetadataWorld = () => Promise<MetadataWorld>;

/** Waits for one call, and checks that it completes once and not synchronously. */
export async function answered<T>(world: MetadataWorld, call: (done: Done<T>) => void): Promise<T> {
  const outcomes: { error: Error | undefined; value: T }[] = [];
  call((error, value) => outcomes.push({ error, value }));
  if (outcomes.length > 0) throw new Error("completed inside the call");
  await world.settle(() => outcomes.length > 0);
  const [outcome, again] = outcomes;
  if (again !== undefined) throw new Error("completed twice");
  if (outcome?.error !== undefined) throw outcome.error;
  return outcome?.value as T;
}

/** The code of a call that must fail. */
export async function refused<T>(
  world: MetadataWorld,
  call: (done: Done<T>) => void,
): Promise<{ code: string; path: string; operation: number }> {
  try {
    await answered(world, call);
  } catch (error) {
    const { code, path, operation } = error as { code: string; path: string; operation: number };
    return { code, path, operation };
  }
  throw new Error("the call should have been refused");
}
