/** The public types of the client's workloads and histories. */

export type Key = string | number;

/** Makes one request. It may return a fetch `Response`, whose status and body are then interpreted. */
export type Send = (signal: AbortSignal) => unknown;

/** A request that a `History` has recorded, with its outcome. */
export interface Operation {
  /** `add`, `write`, `read`, `compareAndSet`, or the type of a `call`. */
  readonly type: string;
  readonly key: Key;
  /** For `compareAndSet`, the expected value and the new one. */
  readonly value: unknown;
  /** A `rejected` operation had no effect. An `unknown` one may take effect at any later time, or never. */
  outcome: "ok" | "rejected" | "unknown";
  result?: unknown;
  /** Why the outcome is not `ok`. */
  error?: string;
  readonly start: Moment;
  end?: Moment;
}

export interface Moment {
  /** Simulated time, as in the timeline. */
  readonly micros: number;
  /** Increases with every start and end, even within a microsecond. */
  readonly order: number;
}

/** How a `History` sends operations and classifies their errors. */
export interface HistoryOptions {
  /** After this long, an attempt's signal is aborted and its outcome is unknown. Default: 1,000. */
  readonly timeoutMs?: number;
  /** How often an operation is sent while its outcome is unknown. Default: 1. */
  readonly attempts?: number;
  /** Whether an error proves that its operation had no effect. Default: none does. */
  isRejected?(error: unknown): boolean;
}

/** The sequential behaviour of one key. */
export interface Model<State = unknown> {
  /** Default: undefined. */
  readonly initial?: State;
  /** Applies a `call`. If it returns no `result`, any result is correct. */
  step?(state: State, operation: Operation): { readonly state: State; readonly result?: unknown };
}

/** Records operations, and checks them. A failed request never throws, and a violation fails the run. */
export interface History {
  readonly operations: readonly Operation[];
  /** Creates something with a unique key, such as an order. */
  add(key: Key, send: Send): Promise<Operation>;
  /** Sets a key. A deletion writes undefined. */
  write(key: Key, value: unknown, send: Send): Promise<Operation>;
  /** `send` returns the value. Status 404 and null count as undefined. */
  read(key: Key, send: Send): Promise<Operation>;
  /** `send` returns whether the key had the expected value. Statuses 409 and 412 count as false. */
  compareAndSet(key: Key, expected: unknown, value: unknown, send: Send): Promise<Operation>;
  /** Any other operation, whose meaning a `Model` defines. */
  call(type: string, key: Key, value: unknown, send: Send): Promise<Operation>;
  /** @param stored the keys that exist at the end, or a function that reads one key and is retried. */
  checkNoLostWrites(stored: readonly Key[] | ((key: Key, signal: AbortSignal) => unknown)): Promise<void>;
  /** @param effects the key of each effect that occurred, such as the order of each charge. */
  checkAtMostOnce(effects: readonly Key[]): void;
  /** Each operation on a key must appear to take effect at one instant between its start and its end. */
  checkLinearizable<State>(model?: Model<State>): void;
}

/** One iteration of one of `sim.clients`. Both numbers count from 0. */
export interface ClientStep {
  readonly client: number;
  readonly n: number;
  /** Unique in the run. */
  readonly id: string;
}

export interface Workloads {
  /**
   * Runs `count` concurrent loops, each of which calls `step` until the faults end.
   * @param options.pauseMs the mean pause between two steps of a loop. Default: 100.
   */
  clients(
    count: number,
    step: (step: ClientStep) => unknown,
    options?: { readonly pauseMs?: number },
  ): Promise<void>;
  /** Repeats a request until it succeeds. @returns its result. @throws if it fails for 30 s without faults. */
  retry<Result = unknown>(send: Send, options?: Pick<HistoryOptions, "timeoutMs">): Promise<Result>;
  history(options?: HistoryOptions): History;
}
