// What the sender, the workers and the checker agree on. A job's data is its position in its key, from 0.
export const topic = "webhooks";
export const group = "senders";
export const leaseMs = 2_000;
/** Its jobs are sent first, and are slow. */
export const backlogKey = "backlog";

const failingEvery = 100;

export const keyOf = (tenant: number): string =>
  `${tenant % failingEvery === 0 ? "failing" : "healthy"}-${tenant}`;
export const isFailing = (key: string): boolean => key.startsWith("failing-");
export const isHealthy = (key: string): boolean => key.startsWith("healthy-");

/** A line of the journal that all workers append to. */
export interface KeyEvent {
  readonly kind: "started" | "completed" | "failed";
  readonly key: string;
  readonly position: number;
}
