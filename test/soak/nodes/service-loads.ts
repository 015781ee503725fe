import type { Processes } from "#harness/servers/processes";
import { ledgersRoot } from "#harness/servers/roles";
import { MetadataSession } from "#operate/inspect/collect/metadata-session";
import { plainAccess } from "#prod/clients/common/cluster-access";
import * as ownClients from "#prod/index";
import { promised } from "#prod/platform/process/promised";
import { BrokerSender } from "./broker-sender.ts";
import { Load, type Pace } from "./load.ts";
import type { Stack } from "./whole-cluster.ts";

/** One way of writing to a service. Each write has a number, which is also its content. */
export interface Writer {
  write(number: number): Promise<unknown>;
  /** The numbers that the service holds. It may omit those above `upTo`. */
  stored(upTo?: number): Promise<readonly number[]>;
  close(): Promise<void> | void;
}

/** The client library of some release. */
export type Clients = typeof ownClients;

const entriesPerLedger = 200;
const timeoutMs = 60_000;

/** Writes numbers to any service, and remembers which were acknowledged, and when. */
export class ServiceLoad extends Load {
  readonly service: string;
  readonly numbers: number[] = [];
  readonly acknowledgedAt: number[] = [];
  private readonly writer: Writer;
  private closed: Promise<void> | undefined;

  constructor(service: string, writer: Writer, pace: Pace = { pauseMs: 20 }) {
    super();
    this.service = service;
    this.writer = writer;
    let count = 0;
    this.start(async () => {
      const number = ++count;
      await writer.write(number);
      this.numbers.push(number);
      this.acknowledgedAt.push(performance.now());
    }, pace);
  }

  /** Stops writing. @returns the acknowledged writes that the service does not hold. */
  async lost(required: readonly number[] = this.numbers): Promise<readonly number[]> {
    await this.stop();
    const stored = new Set(await this.writer.stored(required.reduce((a, b) => Math.max(a, b), 0)));
    return required.filter((number) => !stored.has(number));
  }

  async close(): Promise<void> {
    this.isStopped = true;
    this.closed ??= Promise.resolve(this.writer.close());
    await this.closed;
  }
}

/** Runs a command that prints records. @returns the number after the prefix in each; NaN if it has none. */
export async function readNumbers(
  cluster: Processes,
  args: readonly string[],
  prefix = "message ",
): Promise<number[]> {
  return (await cluster.run("quorumlog", ...args, "--json", "--timeout", "60s"))
    .split("\n")
    .filter(Boolean)
    .map((line) => Number((JSON.parse(line) as { data: string }).data.replace(prefix, "")));
}

/** Creates what the writers need, and starts them. They stop with the cluster. */
export async function startLoads(
  cluster: Processes,
  stack: Stack,
  clients: Clients = ownClients,
): Promise<readonly ServiceLoad[]> {
  const loads = await createLoads(cluster, stack, clients);
  for (const load of loads) cluster.onStop(() => load.close());
  return loads;
}

async function createLoads(
  cluster: Processes,
  stack: Stack,
  { LedgerClient, LogClient, StreamClient }: Clients,
): Promise<readonly ServiceLoad[]> {
  const { QUORUMLOG_PEERS: peers = "", QUORUMLOG_METADATA: servers = "" } = cluster.environment;
  const read = (...args: readonly string[]): Promise<number[]> => readNumbers(cluster, args);
  if (stack === "log") {
    const client = new LogClient({ peers, timeoutMs });
    const stored = (): Promise<number[]> => read("log", "tail");
    return [
      new ServiceLoad("log", { write: (n) => client.append(`${n}`), stored, close: () => client.close() }),
    ];
  }
  if (stack === "brokers") {
    const loads: ServiceLoad[] = [];
    for (const [n, { address }] of cluster.withRole("broker-proxy").entries()) {
      const topic = `load${n}`;
      await cluster.run("quorumlog", "topic", "create", topic);
      const sender = new BrokerSender(address, topic);
      const stored = (): Promise<number[]> => read("topic", "tail", topic);
      loads.push(
        new ServiceLoad("brokers", { write: () => sender.send(), stored, close: () => sender.stop() }),
      );
    }
    return loads;
  }
  await cluster.run("quorumlog", "stream", "create", "load");
  const streams = new StreamClient({ namespace: cluster.environment["QUORUMLOG_NAMESPACE"] ?? "" });
  const session = new MetadataSession(servers, plainAccess, timeoutMs);
  const create = (path: string): Promise<string> =>
    promised((done) => session.port.create(path, new Uint8Array(0), "persistent", done));
  await create("/load");
  return [
    new ServiceLoad("metadata", {
      write: (n) => create(`/load/${n}`),
      stored: () => session.sync().then(async () => ((await session.children("/load")) ?? []).map(Number)),
      close: () => session.close(),
    }),
    new ServiceLoad(
      "ledgers",
      ledgerWriter(() => new LedgerClient({ zkServers: servers, ledgersRoot })),
    ),
    new ServiceLoad("streams", {
      write: (n) => streams.append("load", `${n}`, { timeoutMs }),
      stored: () => read("stream", "tail", "load"),
      close: () => streams.close(),
    }),
  ];
}

/** It continues in a new ledger after a failure, and leaves the old one to the reader's recovery. */
export function ledgerWriter(
  connect: () => ownClients.LedgerClient,
  quorums = (): readonly [number, number] => [3, 2],
): Writer {
  const client = connect();
  /** By ledger: the number of its first write. */
  const ledgerIds = new Map<bigint, number>();
  let current: ownClients.WriteHandle | undefined;
  return {
    async write(number) {
      const [size, ackQuorumSize] = quorums();
      const ledger =
        current ?? (await client.create({ ensembleSize: size, writeQuorumSize: size, ackQuorumSize }));
      if (current === undefined) ledgerIds.set(ledger.ledgerId, number);
      current = undefined;
      if ((await ledger.append(`${number}`)) < entriesPerLedger) current = ledger;
      else await ledger.close();
    },
    async stored(upTo = Number.POSITIVE_INFINITY) {
      const numbers: number[] = [];
      const reader = connect();
      try {
        for (const [ledgerId] of [...ledgerIds].filter(([, first]) => first <= upTo))
          for await (const { data } of (await reader.open(ledgerId, { recover: true })).read())
            numbers.push(Number(Buffer.from(data).toString()));
      } finally {
        await reader.close();
      }
      return numbers;
    },
    close: () => client.close(),
  };
}
