/**
 * The simulator as a library. `runSeed(scenario, seed)` simulates one scenario and returns the result. Pass
 * `createNode` and `createWorkload` to simulate your own service; see docs/simulate/scenarios.md.
 */
export type { NodeId } from "../core/base/brand.ts";
export type { Micros } from "../core/base/units.ts";
export { millisecond, second } from "../core/base/units.ts";
export type { Clock, Timer } from "../core/io/clock.ts";
export type { Disk, DiskFaultCode, DiskFile, DiskLock } from "../core/io/disk.ts";
export { DiskFault } from "../core/io/disk.ts";
export type { Events, ObjectEvent } from "../core/io/events.ts";
export type {
  Address,
  CloseReason,
  Connection,
  ConnectionEvents,
  Listener,
  Network,
  Service,
} from "../core/io/network.ts";
export type { Random } from "../core/io/random.ts";
export type { Trace, TraceEvent } from "../core/io/trace.ts";
export type { NodePorts } from "../core/node/ports.ts";
export type { Violation } from "./engine/checker.ts";
export type { KeyValueCall, RegisterCall } from "./engine/linearizability/models.ts";
export { keyValueModel, registerModel } from "./engine/linearizability/models.ts";
export type { Linearizability, SequentialModel, TimedCall } from "./engine/linearizability/wgl.ts";
export { linearizable } from "./engine/linearizability/wgl.ts";
export type {
  ClientHost,
  CreateNode,
  CreateWorkload,
  FaultBudgetKind,
  MachineAddress,
  MachinePorts,
  NodeCount,
  NodeSpec,
  RunOptions,
  RunResult,
  RunViolation,
  Scenario,
  SimNode,
  Verdict,
  WorkloadOptions,
  WorkloadPort,
  WorkloadWorld,
} from "./engine/scenario.ts";
export { checkerName, noWorkload } from "./engine/scenario.ts";
export type {
  CreateService,
  FinalChecks,
  Role,
  ServiceWorld,
  SimService,
} from "./engine/service.ts";
export type { NemesisFault } from "./faults/catalogue.ts";
export type { Competitor, Cut, FaultControls } from "./faults/fault-controls.ts";
export { SettingError } from "./faults/overrides.ts";
export type { NemesisPlan, Pace } from "./faults/plan.ts";
export type { Regime } from "./faults/regimes.ts";
export type { FaultRanges, FaultSettings, KnobPath } from "./faults/settings.ts";
export { knobs } from "./faults/settings.ts";
export type { ProgramPlan } from "./models/log/program/simulate-program.ts";
export { simulateProgram } from "./models/log/program/simulate-program.ts";
export { SimRun } from "./run.ts";
export { runSeed } from "./run-seed.ts";
export type { Decision } from "./world/decisions.ts";
export type { CallSite, Step } from "./world/steps.ts";
export type { TimedTraceEvent } from "./world/trace-sink.ts";
