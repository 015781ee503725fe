import { type Choice, coldSystemOf, systemOf } from "../append/systems.ts";
import { apacheBrokers, plainLog, quorumlogBrokers } from "../broker/systems.ts";
import type { Options } from "../compare/command.ts";
import type { Load, System } from "../compare/system.ts";
import { quorumlogStore, redisStore } from "../jobs/stores.ts";
import { ledgerSystems } from "../ledger/systems.ts";
import { ensemblesOf } from "../metadata/ensembles.ts";
import { bullMq } from "../queue/bullmq.ts";
import { jetStreamQueue } from "../queue/jetstream.ts";
import { idlePauseMs } from "../queue/job-queue.ts";
import { quorumlogQueue } from "../queue/quorumlog.ts";
import { jetStreamReader, quorumlogReader, readerName, readers } from "../read/systems.ts";
import { apacheStreams, quorumlogStreams, quorumlogTail, tailLoad } from "../stream/systems.ts";

/** Rows with the same work share one comparison, in which each system runs once. */
export interface Work {
  /** The `operation` of its loads. */
  readonly operation: string;
  readonly load?: Load;
  /** Reads do not wait for a sync, and are not timed individually. */
  readonly isRead?: boolean;
}

export interface Side {
  /** The name of the system, which identifies its cells in a saved result. */
  readonly name: string;
  system(options: Options): System | undefined;
}

export interface Row {
  /** For `--only`. */
  readonly id: string;
  readonly title: string;
  readonly work: Work;
  readonly ours: Side;
  readonly peer?: Side;
  /** One line for each. */
  readonly inFlight: readonly number[];
  /** How the peer's work differs from ours. It is printed below the table. */
  readonly caveat?: string;
  /** The ratio of the two rates, the latencies, or the two times to ready. */
  readonly result: "ratio" | "latency" | "ready";
}

const sideOf = (system: System): Side => ({ name: system.name, system: () => system });

function logSide(name: Choice["name"], of = systemOf): Side {
  return {
    name: of({ name }).name,
    system: (options) => of({ name, natsServer: options.text("nats-server") }),
  };
}

/** The fields that the rows of one work have in common. */
function workOf(operation: string, ours: Side): Pick<Row, "title" | "work" | "ours" | "result"> {
  return { title: operation, work: { operation }, ours, result: "ratio" };
}

const ledgers = ledgerSystems({ alone: false, readsBack: false });
const append = workOf("append", logSide("quorumlog"));
const cold: Row = {
  id: "append-cold",
  ...workOf("append, cold", logSide("quorumlog", coldSystemOf)),
  peer: logSide("nats-always", coldSystemOf),
  inFlight: [1],
};
const read: Work = { operation: "read", isRead: true };
const streamWrite = workOf("stream write", sideOf(quorumlogStreams(1)));
const brokerSend = workOf("broker send", sideOf(quorumlogBrokers));

const handlers = 256;
const jetStreamJobs = (always: boolean): Side => ({
  name: logSide(always ? "nats-always" : "nats").name,
  system: (options) => jetStreamQueue(handlers, { program: options.text("nats-server"), always }),
});
/** From a send until its handler starts. */
const job = { ...workOf("job", sideOf(quorumlogQueue(handlers))), inFlight: [1_000] };

export const rows: readonly Row[] = [
  { id: "append-synced", ...append, peer: logSide("nats-always"), inFlight: [1, 256] },
  { id: "append-unsynced", ...append, peer: logSide("nats"), inFlight: [1, 256] },
  { id: "append-floor", ...append, peer: logSide("floor"), inFlight: [1] },
  { id: "append-floor-inline", ...append, peer: logSide("floor-inline"), inFlight: [1] },
  {
    id: "dledger",
    ...append,
    peer: logSide("dledger"),
    inFlight: [256],
    caveat: "DLedger acknowledges an entry before it is synced.",
  },
  cold,
  { ...cold, title: "time to ready", result: "ready" },
  {
    id: "metadata",
    ...workOf("metadata write", {
      name: "quorumlog",
      system: (options) => ensemblesOf(options, 3, "set")[0],
    }),
    peer: { name: "ZooKeeper", system: (options) => ensemblesOf(options, 3, "set")[1] },
    inFlight: [1, 100],
  },
  {
    id: "ledger",
    ...workOf("ledger add", { name: "quorumlog", system: () => ledgers[0] }),
    peer: { name: "BookKeeper", system: () => ledgers[1] },
    inFlight: [1, 256],
  },
  { id: "stream", ...streamWrite, peer: logSide("nats"), inFlight: [500] },
  {
    id: "distributedlog",
    ...streamWrite,
    peer: sideOf(apacheStreams(1)),
    inFlight: [500],
    caveat:
      "DistributedLog's library writes to the bookies directly. quorumlog's records pass through a write proxy.",
  },
  { id: "broker", ...brokerSend, peer: sideOf(plainLog), inFlight: [256] },
  {
    id: "rocketmq",
    ...brokerSend,
    peer: sideOf(apacheBrokers),
    inFlight: [256],
    caveat: "RocketMQ in DLedger mode acknowledges a message before it is synced.",
  },
  { id: "jobs-synced", ...job, peer: jetStreamJobs(true) },
  { id: "jobs-unsynced", ...job, peer: jetStreamJobs(false) },
  {
    id: "jobs-keyed",
    ...job,
    title: "job with its own key",
    ours: sideOf(quorumlogQueue(handlers, { hasKeys: true })),
    peer: job.ours,
    caveat: "Jobs with keys are compared with quorumlog's jobs without keys.",
  },
  {
    id: "jobs-idle",
    title: "job on an idle queue",
    work: { operation: "idle job", load: { bytes: 1_024, inFlight: 1, pauseMs: idlePauseMs } },
    ours: job.ours,
    peer: jetStreamJobs(true),
    inFlight: [1],
    result: "latency",
  },
  {
    id: "bullmq",
    ...workOf("BullMQ job", sideOf(bullMq(quorumlogStore(3), handlers))),
    peer: sideOf(bullMq(redisStore(true), handlers)),
    inFlight: [1_000],
    caveat: "Redis is one server, without replication.",
  },
  ...readers.map(
    (reader): Row => ({
      id: `read-${reader.kind}`,
      title: `${reader.kind} read${reader.copy === false ? ", no copy" : ""}`,
      work: read,
      ours: { name: readerName(reader), system: (options) => quorumlogReader(reader, options) },
      peer: { name: logSide("nats").name, system: jetStreamReader },
      inFlight: [1],
      result: "ratio",
    }),
  ),
  {
    id: "tail",
    title: "stream write to reader",
    work: { operation: "stream write to reader", load: tailLoad },
    ours: sideOf(quorumlogTail),
    inFlight: [1],
    result: "latency",
  },
];
