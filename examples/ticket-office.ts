// A custom service in the simulator: three nodes issue tickets, each higher than all earlier ones.
//   npm run sim -- --scenario dist/examples/ticket-office.js --seeds 1..20
import {
  type ClientHost,
  type Connection,
  type ConnectionEvents,
  type Disk,
  DiskFault,
  type DiskFile,
  millisecond,
  type NodePorts,
  noWorkload,
  type Scenario,
  type SimNode,
  second,
  type WorkloadPort,
  type WorkloadWorld,
} from "quorumlog/sim";

/** The size of a promise on disk. It never spans two sectors, so a crash leaves all of it or nothing. */
const lineBytes = 16;
const fileBytesMax = 1 << 20;

interface Member {
  readonly node: string;
  readonly address: string;
}

/** What a node needs to know about the service. */
interface NodeConfig extends Member {
  readonly peers: readonly Member[];
  /** Sends promises before they are durable: the bug of `hasty-office.ts`. */
  readonly hasty?: boolean;
}

interface Answer {
  readonly ticket: number;
  readonly kept: boolean;
  /** The highest number that this node has promised. */
  readonly promised: number;
}

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

function handlers(events: Partial<ConnectionEvents>): ConnectionEvents {
  const ignore = (): void => undefined;
  return { opened: ignore, frame: ignore, drained: ignore, closed: ignore, ...events };
}

/** Opens the file of promises, which is the only state that survives a crash. */
function openPromises(disk: Disk, done: (error: Error | undefined, file: DiskFile) => void): void {
  disk.open("promises", "existing", (error, file) => {
    if (!(error instanceof DiskFault && error.code === "missing")) return done(error, file);
    disk.open("promises", "new", (failed, created) => {
      if (failed !== undefined) return done(failed, created);
      // Without this, a power loss may lose the file's directory entry.
      disk.syncDirectory(".", (unsynced) => done(unsynced, created));
    });
  });
}

/**
 * A ticket is a number that a majority has promised. A node promises only numbers higher than all its earlier
 * promises, so no number is issued twice, and none after a higher one.
 */
class Office {
  private readonly config: NodeConfig;
  private readonly ports: NodePorts;
  private readonly file: DiskFile;
  private readonly peers = new Map<string, Connection>();
  /** Tickets that clients are waiting for, and the nodes that have promised them. */
  private readonly pending = new Map<number, { readonly client: Connection; readonly by: Set<string> }>();
  private lines: number;
  private promised: number;
  /** The highest number that this node has seen. */
  private highest: number;

  constructor(
    config: NodeConfig,
    ports: NodePorts,
    disk: { readonly file: DiskFile; readonly bytes: Uint8Array },
  ) {
    this.config = config;
    this.ports = ports;
    this.file = disk.file;
    this.lines = Math.ceil(disk.bytes.length / lineBytes);
    this.promised = Math.max(0, ...(decode(disk.bytes).match(/\d+/g) ?? []).map(Number));
    this.highest = this.promised;
  }

  open(done: (error?: Error) => void): void {
    for (const { node, address } of this.config.peers)
      if (node !== this.config.node) this.dial(node, address);
    this.ports.network.listen(
      this.config.address,
      (from, service) =>
        handlers({
          frame: (frame) => {
            if (service === "client") this.ask(from);
            else this.promise(Number(decode(frame)), (answer) => from.send(encode(JSON.stringify(answer))));
          },
        }),
      done,
    );
  }

  private dial(node: string, address: string): void {
    const { clock, network } = this.ports;
    const frame = (bytes: Uint8Array): void => this.answered(node, JSON.parse(decode(bytes)) as Answer);
    const closed = (): void => {
      clock.at(clock.monotonic() + 50 * millisecond, () => this.dial(node, address));
    };
    this.peers.set(node, network.connect(address, "peer-control", handlers({ frame, closed })));
  }

  private ask(client: Connection): void {
    this.highest += 1;
    const ticket = this.highest;
    this.pending.set(ticket, { client, by: new Set() });
    for (const peer of this.peers.values()) peer.send(encode(String(ticket)));
    this.promise(ticket, (answer) => this.answered(this.config.node, answer));
  }

  private promise(ticket: number, respond: (answer: Answer) => void): void {
    if (ticket <= this.promised) return respond({ ticket, kept: false, promised: this.promised });
    this.promised = ticket;
    const answer = { ticket, kept: true, promised: ticket };
    const { hasty = false } = this.config;
    if (hasty) respond(answer);
    const line = encode(`${ticket}\n`.padStart(lineBytes));
    this.file.writeSynced(this.lines * lineBytes, [line], (error) => {
      if (error === undefined && !hasty) respond(answer);
    });
    this.lines += 1;
  }

  private answered(node: string, { ticket, kept, promised }: Answer): void {
    this.highest = Math.max(this.highest, promised);
    const pending = this.pending.get(ticket);
    if (pending === undefined) return;
    if (kept) pending.by.add(node);
    if (kept && pending.by.size <= this.config.peers.length / 2) return;
    this.pending.delete(ticket);
    if (kept) pending.client.send(encode(String(ticket)));
    // Another node was faster, so try a higher number.
    else this.ask(pending.client);
  }
}

export function createNode(config: NodeConfig, ports: NodePorts): SimNode {
  return {
    start: (done) =>
      openPromises(ports.disk, (error, file) => {
        if (error !== undefined) return done(error);
        file.read(0, fileBytesMax, (unread, bytes) => {
          if (unread === undefined) new Office(config, ports, { file, bytes }).open(done);
          else done(unread);
        });
      }),
    stop: (done) => done(),
  };
}

/** Customers who request tickets from random nodes and check that the numbers increase. */
class Customers implements WorkloadPort {
  readonly histories = [];
  /** Tickets issued. */
  acked = 0;
  private highest = 0;
  private readonly world: WorkloadWorld;

  constructor(world: WorkloadWorld) {
    this.world = world;
  }

  start(): void {
    for (let customer = 0; customer < 4; customer++) this.ask(this.world.client(), 0);
  }

  private ask(host: ClientHost, n: number): void {
    const { clock, network, random } = host;
    const { nodes } = this.world;
    const address = nodes[random.draw("node", n) % nodes.length]?.address ?? "";
    const before = this.highest;
    const next = (): void => {
      connection.close();
      timer.cancel();
      clock.at(clock.monotonic() + 20 * millisecond, () => this.ask(host, n + 1));
    };
    const frame = (bytes: Uint8Array): void => {
      const ticket = Number(decode(bytes));
      if (ticket <= before)
        this.world.fail({
          checker: "tickets-grow",
          kind: "safety",
          message: `ticket ${ticket} was issued after ${before}`,
          explanation: `${host.name} received it from ${address}.`,
        });
      this.highest = Math.max(this.highest, ticket);
      this.acked += 1;
      next();
    };
    const connection = network.connect(address, "client", handlers({ frame, closed: next }));
    const timer = clock.at(clock.monotonic() + 200 * millisecond, next);
    connection.send(encode("a ticket, please"));
  }

  stop(): void {}

  /** All faults have ended, so tickets must be issued again. */
  finish(done: (error: Error | undefined, value: undefined) => void): void {
    const { acked } = this;
    this.world.at(this.world.now() + 5 * second, () => {
      if (this.acked === acked)
        this.world.fail({
          checker: "tickets-go-on",
          kind: "liveness",
          message: "no ticket within 5 s of healing",
          explanation: `There were ${acked} before.`,
        });
      done(undefined, undefined);
    });
  }

  waitingFor(): string {
    return "a ticket";
  }
}

export const scenario: Scenario = {
  name: "ticket-office",
  summary: "tickets are issued during crashes and partitions",
  nodes: [3, 5],
  duration: 20 * second,
  // The `recoverable` budget needs checks that apply only to quorumlog's own log.
  budget: "unrestricted",
  workload: noWorkload,
  faults: {
    "network.loss": [0, 0.05],
    "network.duplicate": [0, 0.05],
    "disk.syncMax": 50 * millisecond,
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 1],
  },
  disturbances: {
    crashNode: { min: 200 * millisecond, max: 2 * second },
    powerLoss: { min: 1 * second, max: 5 * second },
    partition: { min: 500 * millisecond, max: 3 * second },
    pause: { min: 1 * second, max: 5 * second },
  },
};

export const createWorkload = (world: WorkloadWorld): WorkloadPort => new Customers(world);
