import { hangMsMax, retry } from "#harness/processes";
import type { Processes } from "#harness/servers/processes";
import { addressList, ledgersRoot } from "#harness/servers/roles";
import type { Server } from "#harness/servers/server";
import { word } from "#harness/servers/stream-cluster";
import { MetadataSession } from "#operate/inspect/collect/metadata-session";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { LedgerClient, LogClient, StreamClient } from "#prod/index";
import { promised } from "#prod/platform/process/promised";
import { readNumbers } from "../nodes/service-loads.ts";
import type { SteadyWriter } from "./cell.ts";
import { grpcProducer, remotingProducer, znodeClient } from "./eager-clients.ts";

/** The package's own clients run with their default settings. */

const metadataServers = (cluster: Processes): string => addressList(cluster.withRole("metadata"), ",");
const ledgerClient = (cluster: Processes): LedgerClient =>
  new LedgerClient({ zkServers: metadataServers(cluster), ledgersRoot });

export async function logWriters(cluster: Processes, label: string): Promise<SteadyWriter[]> {
  const client = new LogClient({ peers: cluster.environment["QUORUMLOG_PEERS"] ?? "" });
  return [
    {
      name: "log append",
      hides: "every fault",
      lanes: 4,
      write: (number) => client.append(`${label}${number}`),
      stored: async () => (await readNumbers(cluster, ["log", "tail"], label)).filter(Number.isInteger),
      close: () => client.close(),
    },
  ];
}

export async function streamWriters(cluster: Processes, stream: string): Promise<SteadyWriter[]> {
  const ledgers = ledgerClient(cluster);
  const streams = new StreamClient({ namespace: cluster.environment["QUORUMLOG_NAMESPACE"] ?? "" });
  cluster.onStop(() => Promise.all([ledgers.close(), streams.close()]));
  const ledger = await retry("a ledger", () => ledgers.create());
  await streams.create(stream);
  return [
    {
      name: "ledger append",
      hides: "every fault",
      lanes: 2,
      write: (number) => ledger.append(`${number}`),
      async stored() {
        const numbers: number[] = [];
        for await (const { data } of (await ledgers.open(ledger.ledgerId, { recover: true })).read())
          numbers.push(Number(Buffer.from(data).toString()));
        return numbers;
      },
      close: () => ledgers.close(),
    },
    {
      name: "stream append",
      hides: "every fault",
      lanes: 4,
      write: (number) => streams.append(stream, `${number}`),
      stored: () => readNumbers(cluster, ["stream", "tail", stream]),
      close: () => streams.close(),
    },
  ];
}

export async function metadataWriters(
  cluster: Processes,
  label: string,
  victim: Server,
): Promise<SteadyWriter[]> {
  const ports = [victim, ...cluster.withRole("metadata").filter((server) => server !== victim)].map(
    ({ port }) => port,
  );
  return [
    await ledgerCreator(cluster, victim),
    await znodeWriter(cluster, "znode at the victim", ports, `/${label}-near`),
    await znodeWriter(cluster, "znode at another server", ports.toReversed(), `/${label}-far`),
    ...(await streamWriters(cluster, label)),
  ];
}

async function znodeWriter(
  cluster: Processes,
  name: string,
  ports: readonly number[],
  parent: string,
): Promise<SteadyWriter> {
  const inSession = <T>(call: (session: MetadataSession) => Promise<T>): Promise<T> => {
    const session = new MetadataSession(metadataServers(cluster), plainAccess, hangMsMax);
    return call(session).finally(() => session.close());
  };
  await inSession(({ port }) =>
    promised<string>((done) => port.create(parent, new Uint8Array(0), "persistent", done)),
  );
  const stored = (): Promise<number[]> =>
    inSession(async (session) => {
      await session.sync();
      return ((await session.children(parent)) ?? []).map(Number);
    });
  return { name, hides: "planned stops", ...znodeClient(ports, parent), stored };
}

async function ledgerCreator(cluster: Processes, victim: Server): Promise<SteadyWriter> {
  const connections = async (): Promise<number> =>
    Number(/Connections: (\d+)/.exec(await word(victim.port, "srvr"))?.[1]);
  // The client picks its server at random.
  const client = await retry(`a ledger client at ${victim.name}`, async () => {
    victim.checkNotEnded();
    const before = await connections();
    const candidate = ledgerClient(cluster);
    cluster.onStop(() => candidate.close());
    await candidate.delete(2 ** 40);
    if ((await connections()) > before) return candidate;
    await candidate.close();
    throw new Error("it connects to other servers");
  });
  const created = new Map<bigint, number>();
  return {
    name: "ledger create",
    hides: "every fault",
    pauseMs: 50,
    async write(number) {
      const ledger = await client.create();
      created.set(ledger.ledgerId, number);
      await ledger.close();
    },
    async stored() {
      const numbers: number[] = [];
      // A deletion reports whether the ledger existed, and spares later faults its repair.
      for (const [ledgerId, number] of created) if (await client.delete(ledgerId)) numbers.push(number);
      return numbers;
    },
    close: () => client.close(),
  };
}

export async function brokerWriters(cluster: Processes, label: string): Promise<SteadyWriter[]> {
  const protocols = [
    ["remoting", remotingProducer, "name-server"],
    ["gRPC", grpcProducer, "broker-proxy"],
  ] as const;
  const writers: SteadyWriter[] = [];
  for (const [protocol, producer, role] of protocols) {
    const topic = `${label}-${protocol}`;
    await retry("a topic", () => cluster.run("quorumlog", "topic", "create", topic));
    const addresses = cluster.withRole(role).map(({ address }) => address);
    const stored = (): Promise<number[]> => readNumbers(cluster, ["topic", "tail", topic]);
    writers.push({ name: `${protocol} send`, hides: "planned stops", ...producer(addresses, topic), stored });
  }
  return writers;
}
