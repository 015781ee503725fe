import type { Result } from "./execute.ts";
import type { TimelineEvent } from "./guest/protocol.ts";
import { userFrames } from "./text.ts";
import type { FailureKind } from "./trial.ts";

type Failure = NonNullable<Result["failure"]>;

/** A run failed. Its properties are accessors, because test runners print own properties after the message. */
export class SimulationError extends Error {
  readonly #failure: Failure;

  /** @param stack that of the call. */
  constructor(failure: Failure, stack: string) {
    super(failure.text);
    this.#failure = failure;
    this.stack = [`${this.name}: ${this.message}`, ...userFrames(stack)].join("\n");
  }

  override get name(): string {
    return "SimulationError";
  }

  /** The lowest seed that failed. */
  get seed(): number {
    return this.#failure.failed.parameters.seed;
  }

  get kind(): FailureKind {
    return this.#failure.shrunk.trial.problem.kind;
  }

  /** The process that failed, or an empty string. */
  get host(): string {
    return this.#failure.shrunk.trial.problem.host;
  }

  /** What `check` threw in the shrunk run. */
  get thrown(): unknown {
    return this.#failure.shrunk.trial.problem.thrown;
  }

  /** The whole timeline of the shrunk run. */
  get timeline(): readonly TimelineEvent[] {
    return this.#failure.shrunk.trial.outcome?.timeline ?? [];
  }

  /** The path of the HTML report, if one was written. */
  get page(): string | undefined {
    return this.#failure.page;
  }

  /** The path of the shrunk run's decisions, for QUORUMLOG_REPLAY. Undefined if the run was not shrunk. */
  get replay(): string | undefined {
    return this.#failure.replay;
  }
}
