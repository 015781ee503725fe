/** A load: request size, number of requests in flight, and duration. */
export interface Load {
  readonly bytes: number;
  readonly inFlight: number;
  readonly seconds: number;
}

/** The measurements for one load. */
export interface LoadResult {
  readonly perSecond: number;
  readonly p50Ms: number;
  /** Absent if the load generator does not report it. */
  readonly p90Ms?: number;
  readonly p99Ms: number;
  /** CPU microseconds per append for each server process. The leader comes first if it is known. */
  readonly nodeCpuMicros: readonly number[];
  /** CPU microseconds per append for the load generator. */
  readonly loadCpuMicros: number;
  /** Syncs on the leader, if the system reports them. */
  readonly syncsPerSecond?: number;
  readonly appendsPerSync?: number;
}

/** A system to compare with: three local servers, and one client that connects to the leader. */
export interface Peer {
  readonly name: string;
  /** What an acknowledgement guarantees in this system. */
  readonly note: string;
  /** Why it cannot run here; undefined when it can. */
  missing(): string | undefined;
  start(directory: string): Promise<PeerRun>;
}

export interface PeerRun {
  drive(load: Load): Promise<LoadResult>;
  stop(): Promise<void>;
}
