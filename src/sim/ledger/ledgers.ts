import type { Done, Task } from "../../core/base/task.ts";
import { runTask, wait } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond, second } from "../../core/base/units.ts";
import type { Clock } from "../../core/io/clock.ts";
import type { LedgerReader } from "../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../core/ledger/client/ledger-writer.ts";
import type { CreateLedger, Ledgers } from "../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import type { Entry } from "../../core/ledger/protocol/entry.ts";
import type { MachinePorts, SimNode } from "../scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../service.ts";
import { bookies } from "./bookies.ts";
import type { ClusterPorts } from "./ledger-cluster.ts";
import { LedgerCluster } from "./ledger-cluster.ts";
import { LedgerOracle } from "./ledger-oracle.ts";
import { LedgerRegistry } from "./ledger-registry.ts";
import { MetadataAccidents } from "./metadata-accidents.ts";
import { RepairMonitor } from "./repair-monitor.ts";

const password = new TextEncoder().encode("secret");
const thinkTimeMax: Micros = 800 * millisecond;
const retryAfter: Micros = 200 * millisecond;
const burstMax = 6;
const burstsMax = 8;
/** Readers pick among this many of the newest ledgers. */
const readWindow = 4;
/** Ledgers older than the newest this many are occasionally deleted. */
const retainedLedgers = 8;
const followFor: Micros = 3_000 * millisecond;
const silentMax: Micros = 12_000 * millisecond;
const expectedFaults: readonly string[] = [
  "ledger-fenced",
  "ledger-closed",
  "not-enough-bookies",
  "bookies-unavailable",
  "metadata-unavailable",
  "pending-full",
  "client-closed",
];
/** Ensemble, write quorum, ack quorum. */
const quorums = [
  [3, 3, 2],
  [3, 2, 2],
  [3, 3, 3],
] as const;
const digests = ["CRC32C", "CRC32", "HMAC"] as const;

class LedgerService implements SimService {
  /** Re-replication may have to time out on several dead connections in sequence. */
  readonly restWithin: Micros = 30 * second;
  readonly roles: SimService["roles"];
  private readonly world: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private readonly register: LedgerRegistry;
  private readonly oracles: LedgerOracle[] = [];
  private isFinished = false;
  private drawn = 0;
  private readonly unread = new Set<LedgerOracle>();
  private fault: Error | undefined;

  constructor(world: ServiceWorld, { readOnlyOneIn = 0, hasWrongMetadata = false } = {}) {
    this.world = world;
    this.cluster = new LedgerCluster(world);
    this.register = new LedgerRegistry(world, this.cluster);
    const observer = new RepairMonitor(world, this.cluster, this.register);
    if (hasWrongMetadata) new MetadataAccidents(world, this.cluster);
    this.roles = {
      metadata: this.cluster.metadataServers,
      // Another bookie may lose its disk only once every entry has its copies again.
      bookie: {
        ...bookies(this.cluster, { readOnlyOneIn, observer }),
        harmedMax: 1,
        isWhole: (node) => this.cluster.hasRejoined(node) && this.underReplicatedEntry() === undefined,
      },
      writer: { createNode: (_, ports) => this.program(ports, (ledgers) => this.write(ledgers, ports)) },
      reader: { createNode: (_, ports) => this.program(ports, (ledgers) => this.read(ledgers, ports)) },
    };
  }

  get acked(): number {
    return this.oracles.reduce((sum, { acked }) => sum + acked, 0);
  }

  private program(ports: MachinePorts, turn: (ledgers: Ledgers) => Task<void>): SimNode {
    const { clock, random } = ports;
    let turns = 0;
    const repeat = (ledgers: Ledgers): void => {
      if (this.isFinished) return;
      runTask(turn(ledgers), (error) => {
        if (error !== undefined) this.checkExpected(error);
        clock.at(clock.monotonic() + (random.draw("think", turns++) % thinkTimeMax), () => repeat(ledgers));
      });
    };
    return {
      start: (done) =>
        this.cluster.whenFormatted(clock, () => {
          repeat(this.cluster.ledgers(ports, this.cluster.metadata(ports)));
          done();
        }),
      stop: (done) => clock.soon(done),
    };
  }

  /** Writes one ledger. Some are left open for another client to recover. */
  private *write(ledgers: Ledgers, { clock, random }: ClusterPorts): Task<void> {
    const drawn = random.draw("ledger", this.drawn++);
    const writer = yield* wait<LedgerWriter>((done) => ledgers.create(optionsOf(drawn), done));
    const oracle = new LedgerOracle(this.world, this.register, writer.ledgerId);
    this.oracles.push(oracle);
    yield* unlessDeleted(oracle, this.fill(writer, oracle, drawn, clock));
    yield* this.deleteOld(ledgers, drawn >>> 3);
  }

  private *fill(writer: LedgerWriter, oracle: LedgerOracle, drawn: number, clock: Clock): Task<void> {
    for (let burst = (drawn >>> 8) % burstsMax; burst >= 0 && !this.isFinished; burst--) {
      yield* appendBurst(writer, oracle, 1 + ((drawn >>> 12) % burstMax));
      yield* pause(clock, (drawn >>> 16) % thinkTimeMax);
    }
    if (drawn % 4 !== 0) return void (yield* wait<number>((done) => writer.close(done)));
    const resumption = this.resumeAfterSilence(writer, oracle, clock, (drawn >>> 5) % silentMax);
    runTask(unlessDeleted(oracle, resumption), (error) => {
      if (error !== undefined) this.checkExpected(error);
    });
  }

  /** Deletes a random old ledger, as a log with retention would. Some survive for a long time. */
  private *deleteOld(ledgers: Ledgers, drawn: number): Task<void> {
    const old = this.oracles
      .slice(0, -retainedLedgers)
      .filter((oracle) => !oracle.isDeleted && oracle.isClosed);
    const oracle = old[drawn % (old.length + 1)];
    if (oracle === undefined || this.isFinished) return;
    oracle.isDeleted = true;
    yield* wait<boolean>((done) => ledgers.remove(oracle.ledgerId, done));
  }

  /**
   * The writer resumes after a long silence. If the ledger was recovered in the meantime, it must be fenced.
   */
  private *resumeAfterSilence(
    writer: LedgerWriter,
    oracle: LedgerOracle,
    clock: Clock,
    silent: Micros,
  ): Task<void> {
    yield* pause(clock, silent);
    if (!this.isFinished && !oracle.isDeleted) yield* appendBurst(writer, oracle, 1);
  }

  /** Reads one of the newest ledgers, either after fencing its writer or by tailing it for a while. */
  private *read(ledgers: Ledgers, { random, clock }: ClusterPorts): Task<void> {
    const drawn = random.draw("ledger", this.drawn++);
    const oracle = this.oracles[this.oracles.length - 1 - (drawn % readWindow)];
    if (oracle !== undefined) yield* unlessDeleted(oracle, this.follow(ledgers, oracle, drawn, clock));
  }

  private *follow(ledgers: Ledgers, oracle: LedgerOracle, drawn: number, clock: Clock): Task<void> {
    const recover = (drawn >>> 4) % 3 === 0;
    const reader = yield* wait<LedgerReader>((done) =>
      ledgers.open(oracle.ledgerId, { password, recover }, done),
    );
    const until = clock.monotonic() + followFor;
    clock.at(until, () => reader.close());
    yield* readAll(reader, oracle, () => clock.monotonic() < until && !oracle.isDeleted);
    reader.close();
  }

  /** Fails the run unless the error is one that machine failures can cause. */
  private checkExpected(error: Error): void {
    if (!(error instanceof LedgerFault)) throw error;
    const { code, message } = error;
    if (expectedFaults.includes(code)) return;
    const explanation = `The fault is ${code}, although no disk lost any data.`;
    this.world.fail({ checker: "ledgers-stay-whole", kind: "safety", message, explanation });
  }

  start(): void {
    // The workload runs on the machines.
  }

  finish(): void {
    this.isFinished = true;
    this.cluster.heal();
    const host = this.world.client();
    const ledgers = this.cluster.ledgers(host, this.cluster.metadata(host));
    for (const oracle of this.oracles) {
      if (oracle.isDeleted) continue;
      this.unread.add(oracle);
      const tryReadBack = (): void =>
        runTask(readBack(ledgers, oracle), (error) => {
          if (error === undefined) return void this.unread.delete(oracle);
          this.checkExpected(error);
          this.fault = error;
          host.clock.at(host.clock.monotonic() + retryAfter, tryReadBack);
        });
      tryReadBack();
    }
  }

  private underReplicatedEntry(): string | undefined {
    for (const oracle of this.oracles) {
      const lacking = oracle.isDeleted
        ? undefined
        : this.register.underReplicatedEntry(oracle.ledgerId, oracle.acked - 1);
      if (lacking !== undefined) return lacking;
    }
    return undefined;
  }

  waitingFor(): string | undefined {
    const [oracle] = this.unread;
    if (oracle === undefined) return this.underReplicatedEntry();
    return `ledger ${oracle.ledgerId} has not been read back: ${this.fault?.message ?? "no response"}`;
  }
}

function optionsOf(drawn: number): CreateLedger {
  const [ensembleSize, writeQuorumSize, ackQuorumSize] = quorums[drawn % quorums.length] ?? quorums[0];
  return {
    ensembleSize,
    writeQuorumSize,
    ackQuorumSize,
    digestType: digests[(drawn >>> 2) % digests.length] ?? "CRC32C",
    password,
    customMetadata: new Map(),
    ownEntryIds: false,
    deferredSync: false,
  };
}

/** Appends several entries concurrently. */
function* appendBurst(writer: LedgerWriter, oracle: LedgerOracle, count: number): Task<void> {
  yield* wait<void>((done) => {
    let left = count;
    const onStored: Done<number> = (error, entryId) => {
      if (error === undefined) oracle.ack(entryId);
      left -= 1;
      if (left === 0) done(error, undefined);
    };
    for (let n = 0; n < count; n++) {
      try {
        writer.append(new TextEncoder().encode(oracle.next()), onStored);
      } catch (error) {
        // The writer has been fenced since its last entry.
        onStored(error as Error, -1);
      }
    }
  });
}

/** Ignores `no-such-ledger` for a ledger that another client is deleting. */
function* unlessDeleted(oracle: LedgerOracle, work: Task<void>): Task<void> {
  try {
    yield* work;
  } catch (error) {
    const isGone = error instanceof LedgerFault && error.code === "no-such-ledger";
    if (!isGone || !oracle.isDeleted) throw error;
  }
}

function* pause(clock: Clock, span: Micros): Task<void> {
  yield* wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
}

/** Reads up to the end of a closed ledger. */
function* readAll(reader: LedgerReader, oracle: LedgerOracle, shouldContinue: () => boolean): Task<void> {
  for (let entryId = 0; shouldContinue(); entryId++) {
    let entry = yield* reader.awaitEntry(entryId);
    if (entry === undefined && entryId > reader.lastAddConfirmed) return;
    entry ??= yield* wait<Entry>((done) => reader.read(entryId, done));
    oracle.recordRead(entryId, new TextDecoder().decode(entry.payload));
  }
}

function* readBack(ledgers: Ledgers, oracle: LedgerOracle): Task<void> {
  const reader = yield* wait<LedgerReader>((done) =>
    ledgers.open(oracle.ledgerId, { password, recover: true }, done),
  );
  oracle.checkClosed();
  oracle.checkLength();
  yield* readAll(reader, oracle, () => true);
  reader.close();
}

/**
 * Ledgers on failing bookies. Clients write them, recover them while their writer is alive or after it
 * crashed, and read them.
 */
export const ledgers: CreateService = (world) => new LedgerService(world);

/** The same, but bookies sometimes start read-only. */
export const readOnlyLedgers: CreateService = (world) => new LedgerService(world, { readOnlyOneIn: 4 });

/** The same, but the bookies are sometimes connected to the wrong metadata. */
export const ledgersWithWrongMetadata: CreateService = (world) =>
  new LedgerService(world, { hasWrongMetadata: true });
