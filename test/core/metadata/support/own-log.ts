import { nodeId } from "#core/base/brand";
import { ByteWriter } from "#core/base/bytes";
import { type Micros, second } from "#core/base/units";
import type { Clock } from "#core/io/clock";
import type { AcceptedEvents } from "#core/io/wire";
import { digestIdentity } from "#core/metadata/acl";
import type { AuthenticationPolicy } from "#core/metadata/authentication";
import { zookeeperProtocol } from "#core/metadata/codes";
import { EnsembleConfig } from "#core/metadata/ensemble-config";
import { defaultMetadataLimits, type MetadataLimits } from "#core/metadata/limits";
import { type MetadataLog, MetadataServer } from "#core/metadata/server";
import { MetadataState } from "#core/metadata/state";
import { type BytePipe, WireStream } from "#core/wire/wire-stream";

/** A log that commits each entry a moment after its append, and applies it to every state. */
export class InProcessLog {
  term = 1;
  /** When a majority last confirmed the leader. */
  confirmedAt = Number.POSITIVE_INFINITY;
  readonly bodies: Uint8Array[] = [];
  /** Whether every member supports the latest format. */
  isUpgraded = true;
  /** When each zxid was applied. */
  private readonly changedAt: Micros[] = [];
  private readonly clock: Clock;
  private readonly states: MetadataState[] = [];
  /** Entries held until the log is reachable again. */
  private held: Uint8Array[] = [];
  private isCutOff = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Creates a state that the log is applied to from now on. */
  state(): MetadataState {
    const state = new MetadataState();
    this.states.push(state);
    for (const [index, body] of this.bodies.entries()) state.apply({ index, term: 1, body });
    return state;
  }

  /** While true, the log is unreachable. Entries are queued, as a log client queues them. */
  set cutOff(cutOff: boolean) {
    this.isCutOff = cutOff;
    for (const body of cutOff ? [] : this.held.splice(0)) this.append(body);
  }

  private append(body: Uint8Array): void {
    if (this.isCutOff) {
      this.held.push(body);
      return;
    }
    this.clock.soon(() => {
      const index = this.bodies.push(body) - 1;
      for (const state of this.states) state.apply({ index, term: 1, body });
      while (this.changedAt.length <= (this.states[0]?.zxid ?? 0))
        this.changedAt.push(this.clock.monotonic());
    });
  }

  /** The log as one server sees it. `leads` reports whether that server's node is the leader. */
  of(leads: () => boolean): MetadataLog {
    const log = this;
    return {
      get leads() {
        return leads();
      },
      get term() {
        return log.term;
      },
      get confirmedAt() {
        return leads() ? log.confirmedAt : Number.NEGATIVE_INFINITY;
      },
      hasLeader: true,
      isMember: true,
      ageOf: (zxid) => this.clock.monotonic() - (this.changedAt[zxid] ?? this.clock.monotonic()),
      pendingCommands: () => [],
      requireFormat: () => this.isUpgraded,
      append: (body) => this.append(body),
      propose: (body) => {
        if (leads()) this.append(body);
      },
    };
  }
}

export interface TestServer {
  readonly server: MetadataServer;
  readonly state: MetadataState;
}

export function serverOn(
  log: InProcessLog,
  clock: Clock,
  more: {
    readonly tick?: Micros;
    readonly serverId?: number;
    readonly leads?: () => boolean;
    readonly sweepInterval?: Micros;
    readonly extendedTypes?: boolean;
    readonly authentication?: AuthenticationPolicy;
    readonly limits?: Partial<MetadataLimits>;
  } = {},
): TestServer {
  const state = log.state();
  const tick = more.tick ?? 2 * second;
  const limits: MetadataLimits = {
    ...defaultMetadataLimits,
    tick,
    sessionTimeoutMin: 2 * tick,
    sessionTimeoutMax: 20 * tick,
    sweepInterval: more.sweepInterval ?? tick,
    ...more.limits,
  };
  let secrets = (more.serverId ?? 1) * 1_000;
  const server = new MetadataServer({
    state,
    clock,
    limits,
    log: log.of(more.leads ?? (() => true)),
    secret: (bytes) => {
      secrets += 1;
      return new Uint8Array(bytes).fill(secrets & 255).fill(secrets >> 8, 0, 3);
    },
    serverId: more.serverId ?? 1,
    ensemble: new EnsembleConfig({
      self: nodeId("zk1"),
      isStandalone: true,
      lines: new Map(),
      roster: () => undefined,
    }),
    authentication: more.authentication,
    extendedTypes: more.extendedTypes ?? true,
    superDigest: digestIdentity(new TextEncoder().encode("super:admin")).id,
    words: new Set(zookeeperProtocol.words),
    about: new Map([["zookeeper.version", "3.9.3-test"]]),
  });
  return { server, state };
}

/** A client that handles only raw bytes. */
export class RawClient {
  /** The frames received, without their length prefixes. */
  readonly frames: Uint8Array[] = [];
  isOver = false;
  isPaused = false;
  /** Whether the client reads what it is sent. */
  reads = true;
  private bytes = new Uint8Array(0);
  private readonly stream: WireStream;

  constructor(server: MetadataServer, clock: Clock, subject?: string) {
    const pipe: BytePipe = {
      write: (pieces) => {
        if (this.reads) for (const piece of pieces) this.receive(piece);
        return this.reads;
      },
      end: () => this.over(),
      close: () => this.over(),
      reset: () => this.over(),
      pause: () => {
        this.isPaused = true;
      },
      resume: () => {
        this.isPaused = false;
      },
      soon: (run) => clock.soon(run),
      turn: () => undefined,
    };
    const remote = { host: "127.0.0.1", port: 40_000, isLoopback: true };
    const limits = { bufferBytesMax: 4 << 20, bufferFramesMax: 4_096 };
    this.stream = new WireStream(pipe, true, { protocol: zookeeperProtocol, remote, limits, subject });
    const events: AcceptedEvents | undefined = server.accept(this.stream);
    if (events === undefined) this.stream.close();
    else this.stream.accept(events);
  }

  private over(): void {
    this.isOver = true;
  }

  private receive(piece: Uint8Array): void {
    const all = new Uint8Array(this.bytes.length + piece.length);
    all.set(this.bytes);
    all.set(piece, this.bytes.length);
    let at = 0;
    while (all.length - at >= 4) {
      const end = at + 4 + new DataView(all.buffer, at, 4).getUint32(0);
      if (end > all.length) break;
      this.frames.push(all.slice(at + 4, end));
      at = end;
    }
    this.bytes = all.slice(at);
  }

  /** Writes raw bytes, including any length prefix. */
  write(bytes: Uint8Array): void {
    if (!this.isOver) this.stream.receive(bytes);
  }

  send(frame: Uint8Array): void {
    this.write(new ByteWriter().bytes(frame).finish());
  }

  /** Breaks the connection. */
  reset(): void {
    if (!this.isOver) this.stream.lost("reset");
    this.isOver = true;
  }
}
