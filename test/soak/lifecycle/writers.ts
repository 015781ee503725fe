import * as fs from "node:fs";
import { credentials } from "@grpc/grpc-js";
import { isMetadataFault } from "#core/io/metadata";
import { retried } from "#core/io/metadata-retries";
import { ledgersRoot } from "#harness/servers/roles";
import { type ClusterAccess, readAccess } from "#prod/clients/common/cluster-access";
import { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { LedgerClient, LogClient, StreamClient } from "#prod/index";
import { SystemClock } from "#prod/platform/ports/clock";
import { zkTimeoutMs } from "#prod/platform/process/defaults";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { Turns } from "#prod/platform/process/turn";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { grpcProducer, remotingProducer } from "../gaps/eager-clients.ts";
import { ledgerWriter, readNumbers, type Writer } from "../nodes/service-loads.ts";
import type { Fleet } from "./fleet.ts";

type Producer = Omit<Writer, "stored">;

/** Our clients have default settings, and are given only the first addresses. `stored` reads at the present ones. */
export async function createWriters(fleet: Fleet): Promise<Record<string, Writer>> {
  const tls = fleet.tlsFiles("client-writer");
  const access = readAccess({ tls });
  const tail =
    (service: string, ...name: string[]) =>
    () =>
      readNumbers(fleet.processes, [service, "tail", ...name]);
  const log = new LogClient({ peers: fleet.peers("log"), tls });
  const streams = new StreamClient({ namespace: fleet.namespace, tls, clusterTls: "all" });
  const remoting = reconfigured(
    () => fleet.addresses("name-server"),
    (addresses) =>
      remotingProducer(addresses, "remoting", access.tls && { material: access.tls, clientAuth: true }),
  );
  const grpc = reconfigured(
    () => ({
      proxies: fleet.addresses("broker-proxy"),
      files: [tls.ca, tls.key, tls.cert].map((file) => fs.readFileSync(file, "utf8")),
    }),
    ({ proxies, files }) => {
      const [ca, key, cert] = files.map((text) => Buffer.from(text));
      // TLS allows no IP address as a server's name.
      const named = proxies.map((address) => address.replace("127.0.0.1", "localhost"));
      return grpcProducer(named, "grpc", credentials.createSsl(ca, key, cert));
    },
  );
  return {
    log: { write: (n) => log.append(`${n}`), stored: tail("log"), close: () => log.close() },
    znodes: await znodeWriter(fleet, access),
    ledgers: ledgerWriter(
      () => new LedgerClient({ zkServers: fleet.zkServers, ledgersRoot, tls }),
      () => fleet.quorums,
    ),
    stream: {
      write: (n) => streams.append("load", `${n}`),
      stored: tail("stream", "load"),
      close: () => streams.close(),
    },
    remoting: { ...remoting, stored: tail("topic", "remoting") },
    gRPC: { ...grpc, stored: tail("topic", "grpc") },
  };
}

/** RocketMQ's clients discover neither name servers nor proxies, so their application restarts them with new settings. */
function reconfigured<T>(settings: () => T, create: (settings: T) => Producer): Producer {
  let current = settings();
  let producer = create(current);
  return {
    async write(number) {
      if (JSON.stringify(settings()) !== JSON.stringify(current)) {
        await producer.close();
        current = settings();
        producer = create(current);
      }
      await producer.write(number);
    },
    close: () => producer.close(),
  };
}

/** It repeats a request after a lost connection, as ZooKeeper requires. */
async function znodeWriter(fleet: Fleet, access: ClusterAccess): Promise<Writer> {
  const turns = new Turns();
  const options = {
    servers: fleet.zkServers,
    sessionTimeoutMs: zkTimeoutMs,
    access,
    identityPath: ledgersRoot,
  };
  const metadata = new ZookeeperMetadata(options, new SystemClock(turns), turns);
  const create = (path: string): Promise<unknown> => {
    turns.enter();
    return promisedTask(
      retried<string>(metadata, (done) => metadata.create(path, new Uint8Array(0), "persistent", done)),
    ).catch((error: unknown) => isMetadataFault(error, "node-exists") || Promise.reject(error));
  };
  await create("/load");
  return {
    write: (number) => create(`/load/${number}`),
    stored: () =>
      withMetadata(
        { zkServers: fleet.zkServers, zkTimeoutMs },
        async (reader) => {
          await promised<void>((done) => reader.sync("/", done));
          return (await promised<readonly string[]>((done) => reader.children("/load", done))).map(Number);
        },
        access,
      ),
    close: () => promised<void>((done) => metadata.close(done)),
  };
}
