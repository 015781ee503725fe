/** The `quorumlog` entry point: the client APIs. */
export type { FaultCode, Retry } from "../core/base/errors.ts";
export { LogError, QuorumlogError } from "../core/base/errors.ts";
export type { ErrorSummary, RecordedError } from "../core/broker/protocol/failure.ts";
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
export type { JobCounts } from "../core/queue/group-control.ts";
export type { Dlsn } from "../core/stream/dlsn.ts";
export type { StreamFaultCode } from "../core/stream/fault.ts";
export { StreamFault } from "../core/stream/fault.ts";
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
} from "./clients/common/client-options.ts";
export type { ClusterOptions, ClusterTls } from "./clients/common/cluster-options.ts";
export { EventClient } from "./clients/events/event-client.ts";
export type {
  AppendEventsOptions,
  AppendedEvents,
  EventClientOptions,
  ReadEventsOptions,
  TailEventsOptions,
} from "./clients/events/event-options.ts";
export { LedgerClient } from "./clients/ledgers/ledger-client.ts";
export type {
  AppendEntryOptions,
  CreateLedgerOptions,
  LedgerClientOptions,
  LedgerEntry,
  LedgerRange,
  OpenLedgerOptions,
} from "./clients/ledgers/ledger-options.ts";
export type { ReadHandle } from "./clients/ledgers/read-handle.ts";
export type { WriteHandle } from "./clients/ledgers/write-handle.ts";
export { LockClient } from "./clients/locks/lock-client.ts";
export type { Lock, LockClientOptions } from "./clients/locks/lock-options.ts";
export { LogClient } from "./clients/log/log-client.ts";
export { deadLetterTopic, QueueClient } from "./clients/queues/queue-client.ts";
export type {
  ClusterCallOptions,
  CountOptions,
  CreateTopicOptions,
  DeadLetter,
  DeadLetterOptions,
  FailedJob,
  Job,
  JobOptions,
  NewJob,
  QueueClientOptions,
  RetryingJob,
  SendOptions,
  SentJob,
  StoredJob,
  WorkOptions,
} from "./clients/queues/queue-options.ts";
export { StreamClient } from "./clients/streams/stream-client.ts";
export { formatDlsn, parseDlsn } from "./clients/streams/stream-input.ts";
export type {
  AppendRecordOptions,
  ReadStreamOptions,
  StreamClientOptions,
  StreamPosition,
  StreamRecord,
} from "./clients/streams/stream-options.ts";
export { version } from "./platform/process/version.ts";
