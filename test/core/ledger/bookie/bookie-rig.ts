import type { Clock } from "#core/io/clock";
import { Bookie } from "#core/ledger/bookie/bookie";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { EntryStore } from "#core/ledger/bookie/store/entry-store";
import type { CorruptData } from "#core/ledger/bookie/store/findings";
import { digestOf } from "#core/ledger/protocol/digest";
import { encodeEntry } from "#core/ledger/protocol/entry";
import type { BookieRequest } from "#core/ledger/protocol/request";
import type { BookieResponse } from "#core/ledger/protocol/response";
import { calmSettings } from "#sim/faults/settings";
import { measureVolume } from "#sim/models/ledger/measure-volume";
import { listedIn } from "#sim/models/ledger/model/bookie-reads";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import { World } from "#sim/world/world";

const second = 1_000_000;
const kibibyte = 1_024;

/** Small, so that journals roll and entries move to entry logs soon. */
export const journal = {
  segmentBytes: 64 * kibibyte,
  reserveBytes: 16 * kibibyte,
  batchBytesMax: 32 * kibibyte,
  readBytesMax: 32 * kibibyte,
  indexIntervalBytes: 4 * kibibyte,
  aheadBytes: 16 * kibibyte,
};

type Distributed<T> = T extends unknown ? Omit<T, "txnId"> : never;

export const key = new Uint8Array(20).fill(1);
export const digest = digestOf("CRC32C", new Uint8Array(0));

export function entryOf(
  ledgerId: bigint,
  entryId: number,
  lac: number,
  text = `${ledgerId}/${entryId}`,
): Uint8Array {
  const payload = new TextEncoder().encode(text);
  return encodeEntry(digest, { ledgerId, entryId, lastAddConfirmed: lac, length: payload.length }, payload);
}

/** A bookie on a simulated disk, which outlives it. */
export class BookieRig {
  readonly world: World;
  readonly disk: DiskWorld;
  /** The rejections that the bookie has reported for logging. */
  readonly refusals: string[] = [];
  readonly found: CorruptData[] = [];
  private readonly process;
  private readonly memtableBytesMax: number;
  private readonly extraDirectories;
  private transactions = 0n;
  bookie!: Bookie;
  store!: EntryStore;
  clock!: Clock;
  onFailure = (error: Error): void => {
    throw error;
  };

  constructor(seed = 1, memtableBytesMax = 4 * kibibyte, extraDirectories: readonly string[] = []) {
    this.world = new World({ seed, settings: calmSettings() });
    this.process = this.world.process("b0");
    this.disk = new DiskWorld(this.world.scheduler, this.process, this.world);
    this.memtableBytesMax = memtableBytesMax;
    this.extraDirectories = extraDirectories.map((directory) => ({ directory, name: `/${directory}` }));
    for (const directory of extraDirectories) this.disk.tree.make(directory);
    this.start();
  }

  private start(): void {
    this.world.begin(this.process);
    this.clock = this.world.clock(this.process);
    const limits = { ...defaultBookieLimits, memtableBytesMax: this.memtableBytesMax };
    const { extraDirectories } = this;
    const ports = {
      disk: new SimDisk(this.disk),
      random: this.world.randomPort(this.process),
      measure: measureVolume(this.disk),
    };
    const options = {
      journalDirectory: "journal",
      ledgerDirectory: "ledgers",
      extraDirectories,
      journal,
      limits,
    };
    const events = {
      failed: (error: Error): void => this.onFailure(error),
      spaceChanged: (): void => undefined,
      corruptionFound: (data: CorruptData): void => void this.found.push(data),
    };
    let opened: EntryStore | undefined;
    let failure: Error | undefined;
    EntryStore.open({ ...ports, clock: this.clock }, options, events, (error, store) => {
      failure = error;
      opened = store;
    });
    this.settle(() => opened !== undefined || failure !== undefined);
    if (failure !== undefined || opened === undefined) throw failure;
    this.store = opened;
    const capacity = { total: 100, free: 50 };
    this.bookie = new Bookie({
      identity: { bookieId: "bookie", instanceId: "cluster" },
      clock: this.clock,
      store: opened,
      limits,
      capacity: () => capacity,
      refused: (...refusal) => this.refusals.push(refusal.join(" ")),
    });
  }

  /** Restarts the bookie. A power loss discards unsynced data, and a kill does not. */
  restart(how: "kill" | "power"): void {
    this.process.life += 1;
    this.process.up = false;
    this.disk.onProcessExit(how);
    this.start();
  }

  settle(until: () => boolean): void {
    const limit = this.world.scheduler.now + 10 * second;
    while (!until()) if (this.world.scheduler.run(limit, 1) !== "slice") break;
    if (!until()) throw new Error("it did not happen");
  }

  /** Lets time pass. */
  pass(micros: number): void {
    this.world.scheduler.run(this.world.scheduler.now + micros);
  }

  send(request: Distributed<BookieRequest>): { readonly response: BookieResponse | undefined } {
    const sent: { response: BookieResponse | undefined } = { response: undefined };
    this.transactions += 1n;
    this.bookie.handle({ ...request, txnId: this.transactions } as BookieRequest, (response) => {
      if (sent.response !== undefined) throw new Error("answered twice");
      sent.response = response;
    });
    return sent;
  }

  ask(request: Distributed<BookieRequest>): BookieResponse {
    const sent = this.send(request);
    this.settle(() => sent.response !== undefined);
    return sent.response as BookieResponse;
  }

  add(ledgerId: bigint, entryId: number, lac = entryId - 1, more: object = {}): string {
    const body = entryOf(ledgerId, entryId, lac);
    return this.ask({ type: "add", ledgerId, entryId, masterKey: key, body, ...more }).status;
  }

  fence(ledgerId: bigint): BookieResponse {
    return this.ask({ type: "read", ledgerId, entryId: -1, masterKey: key, flag: "FENCE_LEDGER" });
  }

  /** The ids in the bookie's list of entries. */
  list(ledgerId: bigint): number[] {
    const answer = this.ask({ type: "list-entries", ledgerId });
    if (answer.type !== "list-entries" || answer.availability === undefined) throw new Error(answer.status);
    return [...listedIn(answer.availability, 10_000)];
  }

  /** Flushes the memtable to an entry log. */
  flush(): void {
    this.store.checkpoint();
    this.pass(second);
  }

  /** Runs checkpoints and compactions until they have nothing left to do. */
  compact(): void {
    for (let n = 0; n < 10; n++) {
      this.store.checkpointIfDue();
      this.pass(second);
    }
  }

  /** The payload as text, or the status. */
  read(ledgerId: bigint, entryId: number): string {
    const answer = this.ask({ type: "read", ledgerId, entryId });
    if (answer.type !== "read" || answer.body === undefined) return answer.status;
    return new TextDecoder().decode(answer.body.subarray(36));
  }
}
