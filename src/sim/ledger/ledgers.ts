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
import { LedgerRegister } from "./ledger-register.ts";
import { LedgerTruth } from "./ledger-truth.ts";
import { MetadataAccidents } from "./metadata-accidents.ts";
import { RepairWatch } from "./repair-watch.ts";

const password = new TextEncoder().encode("secret");
const thinks: Micros = 800 * millisecond;
const retryAfter: Micros = 200 * millisecond;
const burstMax = 6;
const burstsMax = 8;
/** Readers pick among this many of the newest ledgers. */
const newest = 4;
/** Ledgers older than the newest this many are occasionally deleted. */
const kept = 8;
const followFor: Micros = 3_000 * millisecond;
const silentMax: Micros = 12_000 * millisecond;
const excused: readonly string[] = [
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
  private readonly register: LedgerRegister;
  private readonly truths: LedgerTruth[] = [];
  private isOver = false;
  private drawn = 0;
  private readonly unread = new Set<LedgerTruth>();
  private fault: Error | undefined;

  constructor(world: ServiceWorld, { readOnlyOneIn = 0, hasWrongMetadata = false } = {}) {
    this.world = world;
    this.cluster = new LedgerCluster(world);
    this.register = new LedgerRegister(world, this.cluster);
    const observer = new RepairWatch(world, this.cluster, this.register);
    if (hasWrongMetadata) new MetadataAccidents(world, this.cluster);
    this.roles = {
      // Another bookie may lose its disk only once every entry has its copies again.
      bookie: {
        ...bookies(this.cluster, { readOnlyOneIn, observer }),
        harmedMax: 1,
        isWhole: (node) => this.cluster.hasReturned(node) && this.lackingCopies() === undefined,
      },
      writer: { createNode: (_, ports) => this.program(ports, (ledgers) => this.write(ledgers, ports)) },
      reader: { createNode: (_, ports) => this.program(ports, (ledgers) => this.read(ledgers, ports)) },
    };
  }

  get acked(): number {
    return this.truths.reduce((sum, { acked }) => sum + acked, 0);
  }

  private program(ports: MachinePorts, turn: (ledgers: Ledgers) => Task<void>): SimNode {
    const { clock, random } = ports;
    let turns = 0;
    const repeat = (ledgers: Ledgers): void => {
      if (this.isOver) return;
      runTask(turn(ledgers), (error) => {
        if (error !== undefined) this.excuse(error);
        clock.at(clock.monotonic() + (random.draw("think", turns++) % thinks), () => repeat(ledgers));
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
    const truth = new LedgerTruth(this.world, this.register, writer.ledgerId);
    this.truths.push(truth);
    yield* unlessDeleted(truth, this.fill(writer, truth, drawn, clock));
    yield* this.deleteOld(ledgers, drawn >>> 3);
  }

  private *fill(writer: LedgerWriter, truth: LedgerTruth, drawn: number, clock: Clock): Task<void> {
    for (let burst = (drawn >>> 8) % burstsMax; burst >= 0 && !this.isOver; burst--) {
      yield* appended(writer, truth, 1 + ((drawn >>> 12) % burstMax));
      yield* pause(clock, (drawn >>> 16) % thinks);
    }
    if (drawn % 4 !== 0) return void (yield* wait<number>((done) => writer.close(done)));
    const comesBack = this.comeBack(writer, truth, clock, (drawn >>> 5) % silentMax);
    runTask(unlessDeleted(truth, comesBack), (error) => {
      if (error !== undefined) this.excuse(error);
    });
  }

  /** Deletes a random old ledger, as a log with retention would. Some survive for a long time. */
  private *deleteOld(ledgers: Ledgers, drawn: number): Task<void> {
    const old = this.truths.slice(0, -kept).filter((truth) => !truth.isDeleted && truth.isClosed);
    const truth = old[drawn % (old.length + 1)];
    if (truth === undefined || this.isOver) return;
    truth.isDeleted = true;
    yield* wait<boolean>((done) => ledgers.remove(truth.ledgerId, done));
  }

  /**
   * The writer resumes after a long silence. If the ledger was recovered in the meantime, it must be fenced.
   */
  private *comeBack(writer: LedgerWriter, truth: LedgerTruth, clock: Clock, silent: Micros): Task<void> {
    yield* pause(clock, silent);
    if (!this.isOver && !truth.isDeleted) yield* appended(writer, truth, 1);
  }

  /** Reads one of the newest ledgers, either after fencing its writer or by tailing it for a while. */
  private *read(ledgers: Ledgers, { random, clock }: ClusterPorts): Task<void> {
    const drawn = random.draw("ledger", this.drawn++);
    const truth = this.truths[this.truths.length - 1 - (drawn % newest)];
    if (truth !== undefined) yield* unlessDeleted(truth, this.follow(ledgers, truth, drawn, clock));
  }

  private *follow(ledgers: Ledgers, truth: LedgerTruth, drawn: number, clock: Clock): Task<void> {
    const recover = (drawn >>> 4) % 3 === 0;
    const reader = yield* wait<LedgerReader>((done) =>
      ledgers.open(truth.ledgerId, { password, recover }, done),
    );
    const until = clock.monotonic() + followFor;
    clock.at(until, () => reader.close());
    yield* readAll(reader, truth, () => clock.monotonic() < until && !truth.isDeleted);
    reader.close();
  }

  /** Fails the run unless the error is one that machine failures can cause. */
  private excuse(error: Error): void {
    if (!(error instanceof LedgerFault)) throw error;
    const { code, message } = error;
    if (excused.includes(code)) return;
    const explanation = `The fault is ${code}, although no disk lost any data.`;
    this.world.fail({ checker: "ledgers-stay-whole", kind: "safety", message, explanation });
  }

  start(): void {
    // The workload runs on the machines.
  }

  finish(): void {
    this.isOver = true;
    this.cluster.heal();
    const host = this.world.client();
    const ledgers = this.cluster.ledgers(host, this.cluster.metadata(host));
    for (const truth of this.truths) {
      if (truth.isDeleted) continue;
      this.unread.add(truth);
      const look = (): void =>
        runTask(readBack(ledgers, truth), (error) => {
          if (error === undefined) return void this.unread.delete(truth);
          this.excuse(error);
          this.fault = error;
          host.clock.at(host.clock.monotonic() + retryAfter, look);
        });
      look();
    }
  }

  private lackingCopies(): string | undefined {
    for (const truth of this.truths) {
      const lacking = truth.isDeleted
        ? undefined
        : this.register.lackingCopies(truth.ledgerId, truth.acked - 1);
      if (lacking !== undefined) return lacking;
    }
    return undefined;
  }

  waitingFor(): string | undefined {
    const [truth] = this.unread;
    if (truth === undefined) return this.lackingCopies();
    return `ledger ${truth.ledgerId} has not been read back: ${this.fault?.message ?? "no response"}`;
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
function* appended(writer: LedgerWriter, truth: LedgerTruth, count: number): Task<void> {
  yield* wait<void>((done) => {
    let left = count;
    const answered: Done<number> = (error, entryId) => {
      if (error === undefined) truth.ack(entryId);
      left -= 1;
      if (left === 0) done(error, undefined);
    };
    for (let n = 0; n < count; n++) {
      try {
        writer.append(new TextEncoder().encode(truth.next()), answered);
      } catch (error) {
        // The writer has been fenced since its last entry.
        answered(error as Error, -1);
      }
    }
  });
}

/** Ignores `no-such-ledger` for a ledger that another client is deleting. */
function* unlessDeleted(truth: LedgerTruth, work: Task<void>): Task<void> {
  try {
    yield* work;
  } catch (error) {
    const isGone = error instanceof LedgerFault && error.code === "no-such-ledger";
    if (!isGone || !truth.isDeleted) throw error;
  }
}

function* pause(clock: Clock, span: Micros): Task<void> {
  yield* wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
}

/** Reads up to the end of a closed ledger. */
function* readAll(reader: LedgerReader, truth: LedgerTruth, goesOn: () => boolean): Task<void> {
  for (let entryId = 0; goesOn(); entryId++) {
    let entry = yield* reader.awaitEntry(entryId);
    if (entry === undefined && entryId > reader.lastConfirmed) return;
    entry ??= yield* wait<Entry>((done) => reader.read(entryId, done));
    truth.saw(entryId, new TextDecoder().decode(entry.payload));
  }
}

function* readBack(ledgers: Ledgers, truth: LedgerTruth): Task<void> {
  const reader = yield* wait<LedgerReader>((done) =>
    ledgers.open(truth.ledgerId, { password, recover: true }, done),
  );
  truth.checkClosed();
  truth.checkLength();
  yield* readAll(reader, truth, () => true);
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
