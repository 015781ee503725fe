// One client per service. Each makes one call at a time, for as long as the run lasts.

import { assert, required } from "../../../../core/base/assert.ts";
import type { GroupId } from "../../../../core/base/brand.ts";
import { type Done, type Task, wait } from "../../../../core/base/task.ts";
import { second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { type AppendResult, Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { EntryStream } from "../../../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import { defaultLedgerClientLimits } from "../../../../core/ledger/client/limits.ts";
import { StreamReader } from "../../../../core/stream/stream-reader.ts";
import type { MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import type { Frame } from "../../broker/model/frames.ts";
import { BrokerClient, type Clients, type Request } from "../../broker/workload/client.ts";
import { mainTopic } from "../../broker/workload/names.ts";
import type { LedgerCluster } from "../../ledger/ledger-cluster.ts";
import { startOf } from "../../stream/stream-model.ts";
import { StreamProcess, type StreamRun } from "../../stream/stream-process.ts";
import { plans } from "../../stream/stream-settings.ts";
import { StreamWriterClient } from "../../stream/stream-writers.ts";
import type { LatencyMeter } from "./meter.ts";

const body = utf8("a small record");
const timeout = second;

export function* useLog(
  meter: LatencyMeter,
  world: ServiceWorld,
  log: { readonly group: GroupId; readonly peers: readonly MachineAddress[] },
): Task<void> {
  const connect = (): Client => {
    const host = world.client();
    return new Client(clientConfig({ ...log, name: host.name }), host);
  };
  const client = connect();
  const append = (): Task<AppendResult> => wait((done) => client.append([body], { timeout }, done));
  const [first = 0] = (yield* append()).indexes;
  let delivered: Done<void> | undefined;
  connect().tail(
    first + 1,
    { target: "follower" },
    {
      entries: ({ length }) => length > 0 && delivered?.(undefined, undefined),
      failed: (error) => delivered?.(error, undefined),
    },
  );
  for (;;) {
    const delivery = wait<void>((done) => {
      delivered = done;
    });
    yield* meter.measureDelivery(["log append", append()], ["log delivery", delivery]);
    yield* meter.measure("log read", (done) => client.get(first, { timeout }, done));
    yield* meter.measure("log read index at the leader", (done) =>
      client.readIndex({ timeout, target: "leader" }, done),
    );
    yield* meter.measure("log read index at a follower", (done) =>
      client.readIndex({ timeout, target: "follower" }, done),
    );
  }
}

/** They share the metadata servers and bookies, so they take turns. */
export function* useMetadataLedgersAndStreams(meter: LatencyMeter, run: StreamRun): Task<void> {
  const rounds = [
    yield* metadataRound(meter, run.cluster),
    ledgerRound(meter, run.cluster),
    yield* streamRound(meter, run),
  ];
  for (;;) for (const round of rounds) yield* round();
}

type Round = () => Task<void>;

function* metadataRound(meter: LatencyMeter, cluster: LedgerCluster): Task<Round> {
  const writer = cluster.metadata(cluster.world.client());
  const watcher = cluster.metadata(cluster.world.client());
  const path = yield* wait<string>((done) => writer.create("/latency", body, "persistent", done));
  let version = 0;
  return function* () {
    yield* meter.measure("metadata sync", (done) => watcher.sync(path, done));
    yield* meter.measure("metadata read", (done) => watcher.get(path, done));
    const write = wait((done) => writer.set(path, body, version++, done));
    const event = wait((done) =>
      watcher.get(
        path,
        (error) => error && done(error, undefined),
        (change) => done(undefined, change),
      ),
    );
    yield* meter.measureDelivery(["metadata write", write], ["metadata watch delivery", event]);
  };
}

function ledgerRound(meter: LatencyMeter, cluster: LedgerCluster): Round {
  const connect = (): Ledgers => {
    const host = cluster.world.client();
    return cluster.ledgers(host, cluster.metadata(host));
  };
  const [writing, reading] = [connect(), connect()];
  const password = utf8("");
  const options = {
    ensembleSize: 3,
    writeQuorumSize: 3,
    ackQuorumSize: 2,
    digestType: "CRC32C",
    password,
    customMetadata: new Map(),
    ownEntryIds: false,
    deferredSync: false,
  } as const;
  function* create(): Task<LedgerWriter> {
    const writer = yield* meter.measure<LedgerWriter>("ledger create", (done) =>
      writing.create(options, done),
    );
    yield* meter.measure("ledger append", (done) => writer.append(body, done));
    return writer;
  }
  return function* () {
    const writer = yield* create();
    const reader = yield* meter.measure<LedgerReader>("ledger open", (done) =>
      reading.open(writer.ledgerId, { password, recover: false }, done),
    );
    const entries = new EntryStream(reader, defaultLedgerClientLimits, { from: 1, to: 1, follow: true });
    yield* meter.measureDelivery(
      ["ledger append", wait((done) => writer.append(body, done))],
      ["ledger delivery", wait((done) => entries.next(done))],
    );
    entries.end();
    yield* meter.measure("ledger read", (done) => reader.read(0, done));
    yield* meter.measure("ledger close", (done) => writer.close(done));
    const { ledgerId } = yield* create();
    yield* meter.measure("ledger recovery", (done) =>
      reading.open(ledgerId, { password, recover: true }, done),
    );
    yield* meter.measure("ledger delete", (done) => reading.remove(ledgerId, done));
  };
}

function* streamRound(meter: LatencyMeter, run: StreamRun): Task<Round> {
  const plan = required(
    plans.find(({ hasOwnTxids }) => !hasOwnTxids),
    "proxies number one stream's records",
  );
  // The writer of a finished run withdraws no records.
  const process = new StreamProcess({ ...run, isFinished: true }, run.world.client());
  const model = run.models.add(plan.name);
  yield* process.store.create(plan.name);
  run.created.add(model);
  const writer = new StreamWriterClient(process, process.name);
  const reader = new StreamReader(
    new StreamProcess(run, run.world.client()),
    plan.name,
    { dlsn: startOf(1) },
    { follow: true },
  );
  return () =>
    meter.measureDelivery(
      ["stream append", writer.writeOne({ plan, model })],
      ["stream delivery", reader.next()],
    );
}

export function* useBrokers(meter: LatencyMeter, clients: Clients): Task<void> {
  const client = new BrokerClient(clients);
  function* call(
    code: number,
    fields: NonNullable<Request["fields"]>,
    more: Partial<Request> = {},
  ): Task<Frame> {
    const response = yield* client.sendToLeader({ code, fields, ...more });
    assert(response.code === responseCodes.success, "a broker without faults serves a valid request");
    return response;
  }
  const topic = mainTopic;
  yield* call(requests.createTopic, { topic, readQueueNums: 1, writeQueueNums: 1, perm: 6 });
  const queue = { topic, queueId: 0, consumerGroup: "pull-a" };
  const waiting = { ...queue, sysFlag: 6, subscription: "*", maxMsgNums: 1, suspendTimeoutMillis: 1_500 };
  const popping = { topic, consumerGroup: "pop-a" };
  for (let queueOffset = 0; ; queueOffset++) {
    yield* meter.measureDelivery(
      ["broker send", call(requests.sendMessageV2, { b: topic, c: "TBW102", d: 1, e: 0, i: "" }, { body })],
      ["broker pull delivery", call(requests.pullMessage, { ...waiting, queueOffset })],
    );
    yield* meter.measure(
      "broker offset commit",
      call(requests.updateConsumerOffset, { ...queue, commitOffset: queueOffset + 1 }),
    );
    const { fields } = yield* meter.measure(
      "broker pop",
      call(requests.popMessage, { ...popping, maxMsgNums: 1, invisibleTime: 10_000 }),
    );
    yield* meter.measure(
      "broker acknowledgement",
      call(requests.ackMessage, { ...popping, extraInfo: fields["receipts"] }),
    );
  }
}
