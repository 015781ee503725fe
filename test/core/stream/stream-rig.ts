import { type Done, runTask, type Task } from "#core/base/task";
import { BookieNode } from "#core/ledger/bookie/bookie-node";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { Ledgers } from "#core/ledger/client/ledgers";
import { formatCluster } from "#core/ledger/metadata/cluster";
import { encodeRecords } from "#core/stream/record";
import {
  createLedger,
  defaultStreamConfig,
  type StreamConfig,
  type StreamPorts,
} from "#core/stream/stream-ports";
import { StreamStore } from "#core/stream/stream-store";
import { endOfStreamTxid, takeOver } from "#core/stream/takeover";
import { calmSettings } from "#sim/faults/settings";
import { journal } from "#sim/models/ledger/bookies";
import { SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import type { SimProcess } from "#sim/world/process";
import { World } from "#sim/world/world";

const second = 1_000_000;
const kibibyte = 1_024;
const root = "/ledgers";

interface Machine {
  readonly process: SimProcess;
  readonly disk: DiskWorld;
  readonly address: string;
}

/** Small segments, so that streams roll. */
export const smallSegments: StreamConfig = { ...defaultStreamConfig, segmentBytesMax: 2_000 };

/** Three complete bookies, their metadata and stream clients, in one simulated world. */
export class StreamRig {
  readonly world: World;
  readonly ensemble: SimEnsemble;
  private readonly bookies: Machine[] = [];
  private clients = 0;

  constructor(seed = 1, bookies = 3) {
    this.world = new World({ seed, settings: calmSettings() });
    this.ensemble = new SimEnsemble(this.world);
    const { metadata } = this.ports();
    this.run(formatCluster(metadata, root, { layout: "hierarchical", instanceId: "cluster" }));
    this.run(made(metadata, "/ns"));
    for (let n = 0; n < bookies; n++) {
      const process = this.world.process(`b${n}`);
      const address = `10.0.1.${n}:3181`;
      this.world.network.assignAddress(address, process);
      this.bookies.push({ process, address, disk: new DiskWorld(this.world.scheduler, process, this.world) });
      this.startBookie(n);
    }
    this.pass(2 * second);
  }

  private machine(n: number): Machine {
    const machine = this.bookies[n];
    if (machine === undefined) throw new Error(`there is no bookie ${n}`);
    return machine;
  }

  startBookie(n: number): void {
    const { process, disk, address } = this.machine(n);
    this.world.begin(process);
    const clock = this.world.clock(process);
    const node = new BookieNode(
      {
        id: address,
        root,
        listen: address,
        journalDirectory: "journal",
        ledgerDirectory: "ledgers",
        journalName: "/journal",
        ledgerName: "/ledgers",
        service: {
          endpoints: [{ id: "bookie", host: `10.0.1.${n}`, port: 3181, protocol: "bookie-rpc" }],
          properties: [],
        },
        readOnly: false,
        connectionsMax: 100,
        journal,
        limits: { ...defaultBookieLimits, memtableBytesMax: 16 * kibibyte, entryBytesMax: 16 * kibibyte },
        collectInterval: 5 * second,
        checkpointInterval: second,
      },
      {
        clock,
        disk: new SimDisk(disk),
        wire: this.world.wirePort(process),
        random: this.world.randomPort(process),
        metadata: new SimMetadata(this.ensemble, process, clock),
        capacity: () => ({ total: 1, free: 1 }),
      },
      {
        failed: (error) => {
          throw error;
        },
        readOnly: () => undefined,
      },
    );
    node.start((error) => {
      if (error !== undefined) throw error;
    });
  }

  crashBookie(n: number, how: "kill" | "power"): void {
    const { process, disk } = this.machine(n);
    this.world.network.onProcessExit(process, how);
    process.up = false;
    process.machineUp = how === "kill";
    process.life += 1;
    disk.onProcessExit(how);
  }

  /** The ports of a new process. */
  ports(): StreamPorts & { readonly metadata: SimMetadata; readonly process: SimProcess } {
    const process = this.world.process(`c${this.clients}`);
    this.clients += 1;
    this.world.begin(process);
    const clock = this.world.clock(process);
    const metadata = new SimMetadata(this.ensemble, process, clock);
    const ledgers = new Ledgers(
      { clock, random: this.world.randomPort(process), network: this.world.wirePort(process), metadata },
      { root },
    );
    return { clock, metadata, ledgers, process, store: new StreamStore(metadata, "/ns") };
  }

  /**
   * Writes a segment as Apache's writer does, and leaves it open. Its ledger does not name the stream.
   * @param entries a word for each entry, of `r` for a record, `c` for a control record and `e` for the end marker.
   */
  writeAsApache(ports: StreamPorts, stream: string, entries: string): bigint {
    const end = this.run(takeOver(ports, stream, this.run(ports.store.read(stream))));
    const ledgerId = this.ask<bigint>((done) => ports.ledgers.newId(done));
    const ledger = this.run(createLedger(ports, smallSegments, { ledgerId, customMetadata: new Map() }));
    const segment = {
      ledgerId,
      sequence: end.nextSequence,
      firstTxid: 1n,
      truncation: "active",
      minActive: { entryId: 0, slot: 0 },
      startRecords: -1,
      region: 0,
    };
    this.run(ports.store.begin(stream, segment, end));
    let [txid, position] = [1n, 0];
    for (const entry of entries.split(" ")) {
      const records = [...entry].map((kind) => {
        if (kind === "e") txid = endOfStreamTxid;
        if (kind === "r") position += 1;
        return {
          txid,
          position,
          payload: new Uint8Array(1),
          control: kind === "c",
          endOfStream: kind === "e",
        };
      });
      this.ask((done) => ledger.append(encodeRecords(records), done));
    }
    return ledgerId;
  }

  pass(micros: number): void {
    this.world.scheduler.run(this.world.scheduler.now + micros);
  }

  settle(until: () => boolean, within = 120 * second): void {
    const limit = this.world.scheduler.now + within;
    while (!until()) if (this.world.scheduler.run(limit, 1) !== "slice") break;
    if (!until()) throw new Error("it did not happen");
  }

  run<T>(task: Task<T>): T {
    return this.ask<T>((done) => runTask(task, (error, value) => done(error, value as T)));
  }

  ask<T>(call: (done: Done<T>) => void): T {
    let outcome: { readonly error: Error | undefined; readonly value: T } | undefined;
    call((error, value) => {
      outcome = { error, value };
    });
    this.settle(() => outcome !== undefined);
    const { error, value } = outcome as unknown as { error: Error | undefined; value: T };
    if (error !== undefined) throw error;
    return value;
  }
}

function* made(metadata: SimMetadata, path: string): Task<string> {
  return yield (done) => metadata.create(path, new Uint8Array(0), "persistent", done);
}
