import type { JobsClient } from "../../../core/jobs/client/jobs-client.ts";

/** What queues and workers need from a client. */
export type JobCalls = Pick<JobsClient, "write" | "read" | "wait" | "isClosed" | "drainAndClose">;

/**
 * A search for races must hold single calls and return to earlier states, which a replicated log does not allow. Once
 * `openJobs` has reached its nodes, the search therefore serves the calls itself, by the same rules.
 */
export interface RaceSearch {
  /** @param directory that of an embedded node. @returns the function to call when `openJobs` has ended. */
  opening(directory: string | undefined): () => void;
  connect(cluster: string): JobCalls;
}

/** Only the simulated processes of `findRaces` have one. See src/simulate/guest/races/jobs. */
export const raceSearch: RaceSearch | undefined = Reflect.get(globalThis, Symbol.for("quorumlog.raceSearch"));
