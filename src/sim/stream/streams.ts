import type { Task } from "../../core/base/task.ts";
import { wait } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond } from "../../core/base/units.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import { firstDlsn } from "../../core/stream/dlsn.ts";
import type { Segment } from "../../core/stream/segment.ts";
import { decodeSegment } from "../../core/stream/segment.ts";
import type { ReadFrom } from "../../core/stream/stream-reader.ts";
import { StreamStore } from "../../core/stream/stream-store.ts";
import { bookies } from "../ledger/bookies.ts";
import { LedgerCluster } from "../ledger/ledger-cluster.ts";
import { LedgerRegistry } from "../ledger/ledger-registry.ts";
import { dataOf } from "../metadata/outcomes.ts";
import type { MachineAddress, MachinePorts, SimNode } from "../scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../service.ts";
import { namespace, proxies, streamPorts } from "./proxies.ts";
import { StreamOracle } from "./stream-oracle.ts";
import { StreamFollower } from "./stream-readers.ts";
import { StreamWriterClient } from "./stream-writers.ts";

const names = ["orders", "payments", "clicks"];
const retryAfter: Micros = 100 * millisecond;

function* prepare(metadata: Metadata): Task<void> {
  yield* wait<string>((done) => metadata.create(namespace, new Uint8Array(0), "persistent", done));
  const store = new StreamStore(metadata, namespace);
  for (const name of names) yield* store.create(name);
}

class Streams implements SimService {
  readonly roles: SimService["roles"];
  private readonly world: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private readonly register: LedgerRegistry;
  private readonly oracles: readonly StreamOracle[];
  /** The followers of each reader since its last restart. */
  private readonly followers = new Map<string, readonly StreamFollower[]>();
  private readonly unwritten = new Set<string>(names);
  private isFinished = false;
  private processCount = 0;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.cluster = new LedgerCluster(world, prepare);
    this.register = new LedgerRegistry(world, this.cluster);
    this.oracles = names.map((name) => new StreamOracle(world, name));
    this.roles = {
      metadata: this.cluster.metadataServers,
      bookie: bookies(this.cluster),
      proxy: proxies(this.cluster),
      writer: { createNode: (spec, ports) => this.writer(spec, ports) },
      reader: { createNode: (spec, ports) => this.reader(spec, ports) },
    };
  }

  get acked(): number {
    return this.oracles.reduce((sum, { acked }) => sum + acked, 0);
  }

  private program({ clock }: MachinePorts, run: () => void): SimNode {
    return {
      start: (done) =>
        this.cluster.whenFormatted(clock, () => {
          run();
          done();
        }),
      stop: (done) => clock.soon(done),
    };
  }

  private writer({ node }: MachineAddress, ports: MachinePorts): SimNode {
    const options = {
      name: `${node}.${this.processCount++}`,
      streams: this.oracles,
      isFinished: () => this.isFinished,
    };
    return this.program(ports, () => new StreamWriterClient(this.cluster, ports, options).load());
  }

  private reader({ node }: MachineAddress, ports: MachinePorts): SimNode {
    const processNumber = this.processCount++;
    return this.program(ports, () => {
      const process = streamPorts(this.cluster, ports);
      const follow = (oracle: StreamOracle, n: number): StreamFollower =>
        new StreamFollower(process, oracle, this.pickStart(oracle, processNumber * names.length + n));
      this.followers.set(node, this.oracles.map(follow));
    });
  }

  private pickStart(oracle: StreamOracle, key: number): ReadFrom {
    const drawn = this.world.draw("from", key);
    const position = oracle.ackedAt(drawn >>> 2);
    const ways: readonly ReadFrom[] = [{ dlsn: firstDlsn }, { dlsn: position ?? firstDlsn }, "last", "end"];
    return ways[drawn % ways.length] ?? "end";
  }

  start(): void {
    // The workload runs on the machines.
  }

  /**
   * Writes a final record to each stream. What its last owner acknowledged becomes readable after another
   * write or a takeover.
   */
  finish(): void {
    this.isFinished = true;
    this.cluster.heal();
    const host = this.world.client();
    const options = { name: host.name, streams: this.oracles, isFinished: () => true };
    const writer = new StreamWriterClient(this.cluster, host, options);
    const process = streamPorts(this.cluster, host);
    const write = (oracle: StreamOracle): void =>
      writer.write(oracle, (dlsn) => {
        if (dlsn === undefined) host.clock.at(host.clock.monotonic() + retryAfter, () => write(oracle));
        else this.unwritten.delete(oracle.stream);
      });
    for (const oracle of this.oracles) write(oracle);
    const last = this.oracles.map((oracle) => new StreamFollower(process, oracle, { dlsn: firstDlsn }));
    this.followers.set(host.name, last);
  }

  waitingFor(): string | undefined {
    for (const stream of this.unwritten) return `no proxy accepts a record for stream ${stream}`;
    for (const [reader, followers] of this.followers) {
      const lacks = followers.find((one) => one.waitingFor !== undefined)?.waitingFor;
      if (lacks !== undefined) return `${reader} waits for ${lacks}`;
    }
    return undefined;
  }

  checkEnd(): void {
    const segments = this.oracles.map(({ stream }) => this.segmentsOf(stream));
    for (const [at, oracle] of this.oracles.entries()) oracle.checkEnd(segments[at] ?? []);
    this.register.checkEnd(new Set(segments.flat().map(({ ledgerId }) => ledgerId)));
  }

  private segmentsOf(stream: string): readonly Segment[] {
    const { ensemble } = this.cluster;
    const above = `${namespace}/${stream}/<default>/ledgers`;
    const all = [...ensemble.tree.childrenOf(above)].flatMap((name) => {
      const seen = ensemble.view(`${above}/${name}`);
      return seen === undefined ? [] : decodeSegment(new TextDecoder().decode(dataOf(seen)));
    });
    return all.sort((a, b) => a.sequence - b.sequence);
  }
}

/**
 * Streams on bookies and write proxies, with writers and readers of several streams. Each process has its own
 * machine.
 */
export const streams: CreateService = (world) => new Streams(world);
