/** What a client sends. It keeps `inFlight` operations in flight. */
export interface Load {
  /** The kind of operation, for systems that have several. */
  readonly operation?: string;
  readonly bytes: number;
  readonly inFlight: number;
  /** Idle time before each operation. It is not part of the latency. */
  readonly pauseMs?: number;
}

/** The raw measurements of one uninterrupted period of load. */
export interface Turn {
  readonly seconds: number;
  /** One for each operation that completed during the turn, or for each group of operations. */
  readonly latenciesMs: readonly number[];
  /** The number of operations, if they were timed in groups. */
  readonly operations?: number;
  /** For each server process. The leader comes first if it is known. */
  readonly serverCpuSeconds: readonly number[];
  readonly clientCpuSeconds: number;
  /** Syncs on the leader, if the system reports them. */
  readonly syncs?: number;
  /** Bytes that all servers read, if the system reports them. */
  readonly serverReadBytes?: number;
  /** `Running.readyMs`, if new servers were started for this turn. */
  readonly readyMs?: number;
}

/** Further results, by column title. */
export type Figures = { readonly [title: string]: number };

/** A system to measure: local servers and one client. */
export interface System {
  readonly name: string;
  /** When it acknowledges a write. */
  readonly note: string;
  /** Selects the warm-up. A JVM needs longer, and "cold" has none. */
  readonly warmUp?: "jvm" | "cold";
  /** It uses much CPU time even without load, so no other system may run beside it. */
  readonly isBusyWhenIdle?: boolean;
  /** Why it cannot run here; undefined when it can. */
  missing?(): string | undefined;
  /** By default, every load is supported. */
  supports?(load: Load): boolean;
  start(directory: string): Promise<Running>;
}

export interface Running {
  /** The version of the servers that are running. */
  readonly version: string;
  /** The time from spawning the servers until the first write was acknowledged, if the system reports it. */
  readonly readyMs?: number;
  drive(load: Load, seconds: number): Promise<Turn>;
  /** Called after the last turn of a load. */
  finishLoad?(): Promise<Figures>;
  stop(): Promise<void>;
}
