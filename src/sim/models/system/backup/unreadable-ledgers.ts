import type { NodeId } from "../../../../core/base/brand.ts";
import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { pause } from "../../../../core/io/pause.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { CreateLedger, Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import type { Entry } from "../../../../core/ledger/protocol/entry.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { ServiceFault } from "../../../engine/service-fault.ts";
import { regionsOf } from "../../ledger/faults/entry-log-layout.ts";
import { ledgerPassword } from "./plain-ledgers.ts";
import { TargetCluster } from "./target-cluster.ts";

const entryCount = 12;
const entryBytes = 1_024;
const retryDelay: Micros = 300 * millisecond;
/** Several rounds of repair and of the audit. */
const settleTime: Micros = 4 * second;

/**
 * Copies of one entry become corrupt or unreachable: all of them, or all but one. In the end, the bookies must count
 * the ledger as unreadable if, and only if, a client cannot read it.
 */
class UnreadableLedgers implements SimService {
  readonly roles: SimService["roles"];
  readonly restWithin = 40 * second;
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly cluster: TargetCluster;
  private step: string | undefined = "the ledger is not written";
  private isFinished = false;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.cluster = new TargetCluster(world, new ServiceFault(world, "metadataBreak", () => this.isFinished));
    this.roles = { target: this.cluster.bookies };
  }

  start(): void {
    runSteps(this.run(this.world.client()));
  }

  private *run(host: ClientHost): Task<void> {
    const { world, cluster } = this;
    const dice = worldDice(world, "copies");
    const { ledgers } = cluster.client(host, cluster.connect(host));
    let ledgerId: bigint | undefined;
    while (ledgerId === undefined) {
      yield* pause(host.clock, retryDelay);
      ledgerId = yield* orUndefined(write(ledgers));
    }
    this.acked = entryCount;
    this.step = "the entry is not in the entry log of every bookie";
    const entryId = dice.below(entryCount);
    const nodes = (world.machines["target"] ?? []).map(({ node }) => node);
    // Further ledgers make the bookies flush it.
    const isFlushed = (): boolean => nodes.every((node) => this.copiesOn(node, ledgerId, entryId).length > 0);
    while (!isFlushed()) {
      yield* pause(host.clock, retryDelay);
      yield* orUndefined(write(ledgers));
    }
    // The auditor verifies the ledger meanwhile, and does not check it again.
    yield* pause(host.clock, dice.below(2 * settleTime));
    while (!isFlushed()) yield* pause(host.clock, retryDelay);
    // The first two copies are corrupt, or on bookies that stay down. One bookie must be left to report.
    const last = dice.pick(["intact", "corrupt"] as const);
    for (const [at, node] of nodes.entries()) {
      const fate = at === nodes.length - 1 ? last : dice.pick(["corrupt", "corrupt", "down"] as const);
      if (fate === "corrupt") for (const corrupt of this.copiesOn(node, ledgerId, entryId)) corrupt();
      if (fate !== "down") continue;
      cluster.keptDown.add(node);
      world.at(world.now(), () => world.restart(node));
    }
    const expected = last === "intact" ? 0 : 1;
    for (let agreesSince = Number.POSITIVE_INFINITY; world.now() < agreesSince + settleTime;) {
      yield* pause(host.clock, retryDelay);
      const isReadable = (yield* orUndefined(read(ledgers, ledgerId, entryId))) !== undefined;
      const counts = nodes.flatMap((node) => cluster.running.get(node)?.unreadableLedgers ?? []);
      const agrees = isReadable === (expected === 0) && Math.max(...counts) === expected;
      this.step = `a client ${isReadable ? "reads" : "cannot read"} the ledger, and the bookies count ${counts.join(", ") || "no"} unreadable ledgers`;
      agreesSince = agrees && this.isFinished ? Math.min(agreesSince, world.now()) : Number.POSITIVE_INFINITY;
    }
    this.step = undefined;
    ledgers.close();
  }

  /** @returns for each record of the entry in a bookie's entry logs, a function that corrupts it. */
  private copiesOn(node: NodeId, ledgerId: bigint, entryId: number): readonly (() => void)[] {
    const { tree } = this.world.diskOf(node);
    return (this.cluster.running.get(node)?.entries?.entryLogs ?? []).flatMap(({ path }) => {
      const file = tree.find(path);
      return (file === undefined ? [] : regionsOf(file))
        .filter((one) => one.part === "record" && one.ledgerId === ledgerId && one.entryIds[0] === entryId)
        .map(
          ({ to }) =>
            () =>
              file?.flip(8 * to - 1),
        );
    });
  }

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    return this.step;
  }
}

function* write(ledgers: Ledgers): Task<bigint> {
  const ledgerId = yield* wait<bigint>((done) => ledgers.newId(done));
  const options: CreateLedger = {
    ledgerId,
    isAllocated: true,
    ensembleSize: 3,
    writeQuorumSize: 3,
    ackQuorumSize: 3,
    digestType: "CRC32C",
    password: ledgerPassword,
    customMetadata: new Map(),
    ownEntryIds: false,
    deferredSync: false,
  };
  const writer = yield* wait<LedgerWriter>((done) => ledgers.create(options, done));
  for (let entryId = 0; entryId < entryCount; entryId++)
    yield* wait<number>((done) => void writer.append(new Uint8Array(entryBytes), done));
  yield* wait<number>((done) => writer.close(done));
  return ledgerId;
}

function* read(ledgers: Ledgers, ledgerId: bigint, entryId: number): Task<Entry> {
  const reader = yield* wait<LedgerReader>((done) =>
    ledgers.open(ledgerId, { password: ledgerPassword, recover: false, isBrief: true }, done),
  );
  try {
    return yield* wait<Entry>((done) => reader.read(entryId, done));
  } finally {
    reader.close();
  }
}

function* orUndefined<T>(task: Task<T>): Task<T | undefined> {
  try {
    return yield* task;
  } catch (error) {
    asFault(error);
    return undefined;
  }
}

export const unreadableLedgers: CreateService = (world) => new UnreadableLedgers(world);
