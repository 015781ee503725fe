import type { NodeId } from "#core/base/brand";
import type { Connection, ConnectionEvents } from "#core/io/network";
import type { CreateNode, MachinePorts, NodeSpec, SimNode } from "#sim/engine/scenario";
import type { CreateService, Role, ServiceWorld, SimService } from "#sim/engine/service";

const millisecond = 1_000;
const numberBytes = 8;
const fileBytesMax = 1 << 20;
/** Of four keepers: a number that three have synced survives the loss of one disk. */
const enough = 3;

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

function hearing(events: Partial<ConnectionEvents>): ConnectionEvents {
  const ignore = (): void => undefined;
  return { opened: ignore, frame: ignore, drained: ignore, closed: ignore, ...events };
}

/**
 * Syncs each number that it receives, then acknowledges it. On `all`, it returns every number that it has.
 */
function keeper(spec: NodeSpec, { disk, network }: MachinePorts, hasty: boolean): SimNode {
  const listen = (read: Uint8Array, keep: (at: number, line: Uint8Array, done: () => void) => void): void => {
    const numbers = decode(read).match(/\d+/g) ?? [];
    // A power loss may leave a gap where a number was not synced.
    let end = Math.ceil(read.length / numberBytes);
    const frame = (from: Connection, text: string): void => {
      if (text === "all") return void from.send(encode(`all ${numbers.join(" ")}`));
      const answer = (): void => void from.send(encode(text));
      if (hasty) answer();
      keep(end++ * numberBytes, encode(`${text}\n`.padStart(numberBytes)), hasty ? () => {} : answer);
      numbers.push(text);
    };
    network.listen(
      spec.address,
      (from) => hearing({ frame: (bytes) => frame(from, decode(bytes)) }),
      () => undefined,
    );
  };
  return {
    start: (done) =>
      disk.open("numbers", "existing", (missing, found) => {
        const opened = (error: Error | undefined, file: typeof found): void => {
          if (error !== undefined) return done(error);
          file.read(0, fileBytesMax, (_, bytes) => {
            listen(bytes, (at, line, kept) =>
              file.writeSynced(at, [line], (failed) => {
                if (failed === undefined) kept();
              }),
            );
            done();
          });
        };
        if (missing === undefined) return opened(undefined, found);
        disk.open("numbers", "new", (error, made) => {
          if (error !== undefined) return done(error);
          disk.syncDirectory(".", (unsynced) => opened(unsynced, made));
        });
      }),
    stop: (done) => done(),
  };
}

/** One client sends numbers to all keepers, and reads them back at the end. */
class Keepers implements SimService {
  readonly roles: { readonly keeper: Role };
  private readonly world: ServiceWorld;
  private readonly host: ReturnType<ServiceWorld["client"]>;
  private readonly connections = new Map<NodeId, Connection>();
  /** The keepers that have acknowledged each number. */
  private readonly keptBy = new Map<string, Set<NodeId>>();
  private readonly readBack = new Map<NodeId, ReadonlySet<string>>();
  private ended = false;

  constructor(world: ServiceWorld, createNode: CreateNode) {
    this.world = world;
    this.host = world.client();
    this.roles = { keeper: { createNode, harmedMax: 1 } };
  }

  get acked(): number {
    return [...this.keptBy.values()].filter(({ size }) => size >= enough).length;
  }

  start(): void {
    for (const { node, address } of this.world.machines["keeper"] ?? []) this.dial(node, address);
    this.giveNext();
  }

  finish(): void {
    this.ended = true;
    for (const connection of this.connections.values()) connection.send(encode("all"));
  }

  waitingFor(): string | undefined {
    const silent = [...this.connections.keys()].find((node) => !this.readBack.has(node));
    return silent === undefined ? undefined : `${silent} has not read its numbers back`;
  }

  checkEnd(): void {
    for (const [number, { size }] of this.keptBy) {
      const left = [...this.readBack.values()].filter((numbers) => numbers.has(number)).length;
      if (size >= enough && left < enough - 1)
        this.world.fail({
          checker: "kept",
          kind: "safety",
          message: `${number} was kept by ${size}, and ${left} have it`,
          explanation: "One disk was emptied at most.",
        });
    }
  }

  private dial(node: NodeId, address: string): void {
    const { clock, network } = this.host;
    const frame = (bytes: Uint8Array): void => {
      const [first = "", ...numbers] = decode(bytes).split(" ");
      if (first === "all") this.readBack.set(node, new Set(numbers));
      else this.keptBy.get(first)?.add(node);
    };
    const opened = (): void => {
      if (this.ended) this.connections.get(node)?.send(encode("all"));
    };
    const closed = (): void => {
      clock.at(clock.monotonic() + 50 * millisecond, () => this.dial(node, address));
    };
    this.connections.set(node, network.connect(address, "client", hearing({ opened, frame, closed })));
  }

  private giveNext(): void {
    if (this.ended) return;
    const number = String(this.keptBy.size);
    this.keptBy.set(number, new Set());
    for (const connection of this.connections.values()) connection.send(encode(number));
    this.host.clock.at(this.host.clock.monotonic() + 20 * millisecond, () => this.giveNext());
  }
}

/** @param hasty injects a bug: keepers acknowledge a number before it is on disk. */
export function keepers({ hasty = false } = {}): CreateService {
  return (world) => new Keepers(world, (spec, ports) => keeper(spec, ports, hasty));
}
