import type { ClientMachine } from "../run/client.ts";
import type { RunState } from "../run/run-state.ts";
import type { Background } from "./background.ts";
import type { Budget } from "./budget.ts";
import type { Data } from "./data.ts";
import type { Gate } from "./gate.ts";
import type { Secrets } from "./secrets.ts";
import type { Service } from "./service.ts";
import type { StepLog } from "./step-log.ts";
import type { Timers } from "./timers.ts";
import type { Unrestored } from "./unrestored.ts";

/** What the parts of a search share. */
export interface Context {
  readonly run: RunState;
  readonly machine: ClientMachine;
  readonly service: Service;
  readonly data: Data;
  readonly gate: Gate;
  readonly log: StepLog;
  readonly background: Background;
  readonly secrets: Secrets;
  readonly budget: Budget;
  readonly timers: Timers;
  readonly unrestored: Unrestored;
  /** How processes of the service have exited during the present run of a pair. */
  readonly exits: string[];
}
