/** The `quorumlog` entry point: the client APIs. */
export type { FaultCode, Retry } from "../core/base/errors.ts";
export { LogError, QuorumlogError } from "../core/base/errors.ts";
export type { AppendResult } from "../core/client/client.ts";
export type { MemberStatus, NodeStatus } from "../core/commitlog/protocol.ts";
export type { Commit } from "../core/events/event-calls.ts";
export type { EventFaultCode } from "../core/events/fault.ts";
export { EventFault } from "../core/events/fault.ts";
export type { LedgerFaultCode } from "../core/ledger/fault.ts";
export { LedgerFault } from "../core/ledger/fault.ts";
export type { LockFaultCode } from "../core/lock/fault.ts";
export { LockFault } from "../core/lock/fault.ts";
export { jsonOutcome, Refusal } from "../core/program/json-outcome.ts";
export type { QueueFaultCode } from "../core/queue/fault.ts";
export { QueueFault } from "../core/queue/fault.ts";
export type { Dlsn } from "../core/stream/dlsn.ts";
export type { StreamFaultCode } from "../core/stream/fault.ts";
export { StreamFault } from "../core/stream/fault.ts";
export { version } from "./base/version.ts";
export type {
  Appended,
  CallOptions,
  GetOptions,
  LogClientOptions,
  LogEntry,
  QueryOptions,
  ReadOptions,
  TailOptions,
  TlsOptions,
} from "./client/client-options.ts";
export type { ClusterOptions, ClusterTls } from "./client/cluster-options.ts";
export { LogClient } from "./client/log-client.ts";
export { EventClient } from "./events/event-client.ts";
export type {
  AppendEventsOptions,
  AppendedEvents,
  EventClientOptions,
  ReadEventsOptions,
  TailEventsOptions,
} from "./events/event-options.ts";
export { LedgerClient } from "./ledger/ledger-client.ts";
export type {
  AppendEntryOptions,
  CreateLedgerOptions,
  LedgerClientOptions,
  LedgerEntry,
  LedgerRange,
  OpenLedgerOptions,
} from "./ledger/ledger-options.ts";
export type { ReadHandle, ReadHandle as ReadLedger } from "./ledger/read-handle.ts";
export type { WriteHandle, WriteHandle as WrittenLedger } from "./ledger/write-handle.ts";
export { LockClient } from "./lock/lock-client.ts";
export type { Lock, LockClientOptions } from "./lock/lock-options.ts";
export { deadLetterTopic, QueueClient } from "./queue/queue-client.ts";
export type {
  CreateTopicOptions,
  Job,
  JobOptions,
  NewJob,
  QueueClientOptions,
  SendOptions,
  SentJob,
  StoredJob,
  WorkOptions,
} from "./queue/queue-options.ts";
export { StreamClient } from "./stream/stream-client.ts";
export { formatDlsn, parseDlsn } from "./stream/stream-input.ts";
export type {
  AppendRecordOptions,
  ReadStreamOptions,
  StreamClientOptions,
  StreamPosition,
  StreamRecord,
} from "./stream/stream-options.ts";
