// Steady clients with their default settings. Each makes one call at a time.

import type { GroupId } from "../../../../core/base/brand.ts";
import { type Call, type Done, type Task, wait } from "../../../../core/base/task.ts";
import { second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { type Metadata, MetadataFault } from "../../../../core/io/metadata.ts";
import { EntryStream } from "../../../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import { defaultLedgerClientLimits } from "../../../../core/ledger/client/limits.ts";
import { LedgerFault } from "../../../../core/ledger/fault.ts";
import type { Dlsn } from "../../../../core/stream/dlsn.ts";
import { defaultStreamConfig } from "../../../../core/stream/stream-ports.ts";
import { deleteStream, truncateStream } from "../../../../core/stream/stream-removal.ts";
import { StreamStore } from "../../../../core/stream/stream-store.ts";
import { StreamWriter } from "../../../../core/stream/stream-writer.ts";
import { inject } from "../../../engine/hook.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import type { LedgerCluster } from "../../ledger/ledger-cluster.ts";
import { clientAddress } from "../../metadata/servers.ts";
import { WireMetadata } from "../../metadata/wire-metadata.ts";
import type { GapMeter } from "./gap-meter.ts";

const body = utf8("a small record");
const sessionTimeout = 10 * second;
const timeout = 120 * second;

export function connectToLog(world: ServiceWorld, group: GroupId): Client {
  const host = world.client();
  return new Client(clientConfig({ group, peers: world.machines["log"] ?? [], name: host.name }), host);
}

export function useLog(meter: GapMeter, world: ServiceWorld, group: GroupId): void {
  for (const writer of [connectToLog(world, group), connectToLog(world, group)])
    meter.repeat(() =>
      meter.measure(
        "log append",
        1,
        wait((done) => writer.append([body], { timeout }, done)),
      ),
    );
  const reader = connectToLog(world, group);
  meter.repeat(() =>
    meter.measure(
      "log read at a follower",
      1,
      wait((done) => reader.readIndex({ timeout, target: "follower" }, done)),
    ),
  );
}

export interface MetadataClients {
  readonly meter: GapMeter;
  readonly world: ServiceWorld;
  /** Whether to report the next successful write as lost. Real faults rarely hit that moment. */
  losesResponse(): boolean;
}

function connectToMetadata({ world, losesResponse }: MetadataClients, host: ClientHost): Metadata {
  const servers = (world.machines["metadata"] ?? []).map(({ address }) => clientAddress(address));
  // The meter fails the run long before a call would time out.
  const metadata: Metadata = Object.assign(new WireMetadata(host, servers, sessionTimeout), {
    retryWindow: () => () => true,
  });
  const lossy =
    <T>(done: Done<T>): Done<T> =>
    (error, value) =>
      done(error ?? (losesResponse() ? new MetadataFault("connection-lost", "/") : undefined), value);
  const name = "lost-response";
  inject(metadata, "create", name, (create, path, data, kind, done) => create(path, data, kind, lossy(done)));
  inject(metadata, "set", name, (set, path, data, version, done) => set(path, data, version, lossy(done)));
  inject(metadata, "remove", name, (remove, path, version, done) => remove(path, version, lossy(done)));
  inject(metadata, "multi", name, (multi, operations, done) => multi(operations, lossy(done)));
  return metadata;
}

/** Needs only metadata servers. Its session must survive, as a bookie's registration must. */
export function useNamespace(clients: MetadataClients): Metadata {
  const { meter, world } = clients;
  const metadata = connectToMetadata(clients, world.client());
  metadata.onSession((state) => state === "expired" && meter.fail("a session has expired"));
  const store = new StreamStore(metadata, "/names");
  let tokens = 0;
  meter.repeat(function* () {
    for (const isNew of [true, false])
      if ((yield* meter.measure("stream creation", 3, store.create("s", `${tokens++}`))) !== isNew)
        meter.fail(`the creation of ${isNew ? "a new" : "an existing"} stream returned ${!isNew}`);
    yield* meter.measure("stream listing", 2, store.list());
    const creation = yield* meter.measure("stream lookup", 1, store.creation("s"));
    if (!(yield* meter.measure("stream removal", 6, store.remove("s", creation))))
      meter.fail("a removal denied its own effect");
  });
  return metadata;
}

/** A ledger fits on the bookies that remain after one has failed. */
const quorums = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 };
/** Each tail polls one bookie, so it takes several to meet the one that fails. */
const tailedLedgers = 4;

interface TailedLedger {
  readonly writer: LedgerWriter;
  readonly entries: EntryStream;
}

export function useLedgers(clients: MetadataClients, cluster: LedgerCluster): void {
  const { meter, world } = clients;
  const host = world.client();
  const ledgers = cluster.ledgers(host, connectToMetadata(clients, host));
  const password = utf8("");
  const options = {
    ...quorums,
    digestType: "CRC32C",
    password,
    customMetadata: new Map(),
    ownEntryIds: false,
    deferredSync: false,
  } as const;
  const call = <T>(name: string, writes: number, start: Call<T>): Task<T> =>
    meter.measure(`ledger ${name}`, writes, wait(start));
  let steady: LedgerWriter | undefined;
  meter.repeat(function* () {
    steady ??= yield* call<LedgerWriter>("creation", 3, (done) => ledgers.create(options, done));
    yield* call("append", 1, (done) => steady?.append(body, done));
  });
  const readerHost = world.client();
  const reading = cluster.ledgers(readerHost, connectToMetadata(clients, readerHost));
  function* startTail(): Task<TailedLedger> {
    const writer = yield* call<LedgerWriter>("creation", 3, (done) => ledgers.create(options, done));
    const reader = yield* call<LedgerReader>("open", 3, (done) =>
      reading.open(writer.ledgerId, { password, recover: false }, done),
    );
    const range = { from: 0, to: Number.MAX_SAFE_INTEGER, follow: true };
    return { writer, entries: new EntryStream(reader, defaultLedgerClientLimits, range) };
  }
  for (let count = 0; count < tailedLedgers; count++) {
    let tailed: TailedLedger | undefined;
    meter.repeat(function* () {
      tailed ??= yield* startTail();
      const { writer, entries } = tailed;
      yield* call("append", 1, (done) => writer.append(body, done));
      yield* call("delivery", 1, (done) => entries.next(done));
    });
  }
  let rounds = 0;
  meter.repeat(function* () {
    const writer = yield* call<LedgerWriter>("creation", 3, (done) => ledgers.create(options, done));
    yield* call("append", 1, (done) => writer.append(body, done));
    if (rounds++ % 2 === 0) yield* call("close", 1, (done) => writer.close(done));
    const reader = yield* call<LedgerReader>("recovery", 4, (done) =>
      ledgers.open(writer.ledgerId, { password, recover: true }, done),
    );
    writer.abandon(new LedgerFault("client-closed", "the ledger is closed"));
    yield* call("read", 1, (done) => reader.read(0, done));
    reader.close();
    if (!(yield* call("deletion", 1, (done) => ledgers.remove(writer.ledgerId, done))))
      meter.fail("a deletion denied its own effect");
  });
}

/** Takes streams through their whole life, with the writer that a proxy uses. */
export function useStreams(clients: MetadataClients, cluster: LedgerCluster): void {
  const { meter, world } = clients;
  const host = world.client();
  const metadata = connectToMetadata(clients, host);
  const store = new StreamStore(metadata, "/streams");
  const ports = { clock: host.clock, store, ledgers: cluster.ledgers(host, metadata) };
  const config = { ...defaultStreamConfig, ...quorums };
  const call = <T>(name: string, start: Call<T>): Task<T> => meter.measure(`stream ${name}`, 10, wait(start));
  meter.repeat(function* () {
    yield* meter.measure("stream creation", 3, store.create("s"));
    const writer = yield* call<StreamWriter>("takeover", (done) =>
      StreamWriter.open(ports, "s", config, done),
    );
    const dlsn = yield* call<Dlsn>("append", (done) => writer.append(body, undefined, done));
    yield* call<void>("close", (done) => writer.close(done));
    yield* meter.measure("stream truncation", 5, truncateStream(ports, "s", { ...dlsn, entryId: 1 }));
    yield* meter.measure("stream deletion", 16, deleteStream(ports, "s"));
  });
}
