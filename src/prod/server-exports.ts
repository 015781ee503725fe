/** The `quorumlog/server` entry point, for embedding a node in another program. */
export type { FaultCode, Retry } from "../core/base/errors.ts";
export { LogError } from "../core/base/errors.ts";
export type { Application, Command, Restorer } from "../core/commitlog/application.ts";
export { noOutcome } from "../core/commitlog/application.ts";
export { SnapshotMap } from "../core/commitlog/snapshot-map.ts";
export type { CommandCodec, CommandOf, OutcomeOf } from "../core/program/codec.ts";
export { jsonOutcome, Refusal } from "../core/program/json-outcome.ts";
export type { LogPosition, LogPosition as Place } from "../core/program/program.ts";
export { Program } from "../core/program/program.ts";
export type { StateMap } from "../core/program/state-map.ts";
export type { ConfigSources, ServerConfig, ServerTls, Setting } from "./log/config.ts";
export { loadConfig } from "./log/config.ts";
export type { QuorumServerOptions } from "./log/server.ts";
export { QuorumServer } from "./log/server.ts";
export { hostPorts } from "./service/host-ports.ts";
export { makeLogger } from "./service/logging.ts";
export type { Action, Authorise, Identity, Role } from "./tls/tls-identity.ts";
export { authoriseByRole } from "./tls/tls-identity.ts";
