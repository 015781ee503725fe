/** The `quorumlog/server` entry point, for embedding a node in another program. */
export type { FaultCode, Retry } from "../core/base/errors.ts";
export { LogError } from "../core/base/errors.ts";
export type {
  Application,
  Command,
  EntrySlice,
  LeaderTime,
  NotYet,
  ProgramLog,
  QueryContext,
  Restorer,
} from "../core/commitlog/application.ts";
export { noOutcome, notYet } from "../core/commitlog/application.ts";
export { SnapshotMap } from "../core/commitlog/snapshot-map.ts";
export { EventStore } from "../core/events/event-store.ts";
export type { JobsSummary } from "../core/jobs/job-store.ts";
export { JobStore } from "../core/jobs/job-store.ts";
export type { CommandCodec, CommandOf, OutcomeOf } from "../core/program/codec.ts";
export { jsonOutcome, Refusal } from "../core/program/json-outcome.ts";
export type { LogPosition } from "../core/program/program.ts";
export { Program } from "../core/program/program.ts";
export type { StateMap } from "../core/program/state-map.ts";
export type { Action, Authorise, Identity, Role } from "./platform/tls/tls-identity.ts";
export { authoriseByRole } from "./platform/tls/tls-identity.ts";
export { hostPorts } from "./runtime/lifecycle/host-ports.ts";
export { makeLogger } from "./runtime/logging/logging.ts";
export type { ConfigSources, ServerConfig, ServerTls, Setting } from "./servers/log/config.ts";
export { loadConfig } from "./servers/log/config.ts";
export type { QuorumServerOptions } from "./servers/log/server.ts";
export { QuorumServer } from "./servers/log/server.ts";
