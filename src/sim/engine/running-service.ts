import type { Micros } from "../../core/base/units.ts";
import type { FaultControls } from "../faults/fault-controls.ts";
import type { EndOfRun } from "./checker.ts";
import type { History } from "./history.ts";

/**
 * Steps that wait for the simulated system. `yield deadline` continues at the run's next poll, which is no later
 * than the deadline. A step that is overdue reports a violation, after which the phase is never continued.
 */
export type Phase = Generator<Micros, void, void>;

/** A service as a run drives it. The run calls the methods in this order, each on all of its services. */
export interface RunningService {
  /** Client operations acknowledged so far. */
  readonly acked: number;
  readonly histories: readonly History[];
  /** The time limit for quiescing. The run uses the longest. */
  readonly restWithin: Micros;
  /** Starts the clients. All machines have been started. */
  start(faults: FaultControls): void;
  /**
   * The faults have ended, and the machines are healed. Checks that the service works again, and traces
   * `healed` once it has ended the last of its own faults.
   */
  recover?(): Phase;
  /** Clients start no new operations. */
  finish(): void;
  /** Waits for the clients to read back what was acknowledged. */
  readBack?(): Phase;
  /** Describes pending work, which is a violation after `restWithin`. Undefined if there is none. */
  waitingFor?(): string | undefined;
  /** While this is false, the run also waits, but leaves the verdict to the final checks. */
  isSettled?(): boolean;
  /** The state of its Raft members, for the final checks of all services. */
  nodesAtEnd?(): EndOfRun["nodes"];
  checkEnd(end: EndOfRun): void;
  /** Called at every poll after the faults, before the current phase continues. */
  poll?(): void;
}
