import type { NodeId } from "../../../../core/base/brand.ts";
import { viewOf } from "../../../../core/base/bytes.ts";
import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import { restorePath } from "../../../../core/io/metadata.ts";
import { pause } from "../../../../core/io/pause.ts";
import { decommission, readOnlyWithin } from "../../../../core/ledger/admin/decommission.ts";
import { recreateCookie } from "../../../../core/ledger/bookie/identity/identity.ts";
import type { ClientContext } from "../../../../core/ledger/client/context.ts";
import { ensureNode } from "../../../../core/ledger/metadata/ledger-ids.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { callBookie, isResponsive } from "../../../../core/ledger/repair/copies.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import type { SimEnsemble } from "../../metadata/ensemble.ts";
import { bookies, repair } from "../bookies.ts";
import { copyOf } from "../faults/disk-accidents.ts";
import { LedgerCluster } from "../ledger-cluster.ts";
import { LedgerRegistry } from "../model/ledger-registry.ts";
import { RestoreOperator } from "../workload/restore-operator.ts";
import { IdleWriters, retried } from "./idle-writers.ts";
import { OfflineBookies, until } from "./offline-bookies.ts";

const procedures = ["metadataRestore", "cookieRestore", "cutOffDecommission"] as const;
const patience: Micros = 4 * second;
/** A decommission outlasts the short partition. It gives up during the long one. */
const [shortPartition, longPartition] = [8 * second, readOnlyWithin + 5 * second];
/** A long partition that began later would end early, with the faults. */
const longPartitionsUntil: Micros = 15 * second;

/**
 * Runs, one at a time, the procedures after which a bookie may lack fences. They lose data or metadata on purpose,
 * which the models of the other ledger scenarios rule out.
 *
 * - `fence-stays`: see `IdleWriters`.
 * - `decommissioned-holds-nothing`: a bookie that a decommission could reach accepts no new ledger afterwards.
 */
class Operator {
  readonly writers: IdleWriters;
  /** Undefined once the last procedure has ended. */
  step: string | undefined = "the cluster has not started";
  private readonly cluster: LedgerCluster;
  private readonly offline: OfflineBookies;
  private readonly host: ClientHost;
  private readonly dice: Dice;
  private readonly begin: () => Task<ClientContext>;

  constructor(cluster: LedgerCluster, registry: LedgerRegistry, offline: OfflineBookies) {
    this.cluster = cluster;
    this.offline = offline;
    this.host = cluster.world.client();
    this.dice = worldDice(cluster.world, "procedures");
    const ledgers = cluster.ledgers(this.host, cluster.metadata(this.host));
    this.writers = new IdleWriters(this.host.clock, ledgers, registry);
    this.begin = () => retried(this.host.clock, () => ledgers.begin());
  }

  /** @param newest the machine that joins the cluster after the backup of the metadata. */
  *run(newest: string): Task<void> {
    const { cluster, offline, dice, writers } = this;
    yield* wait<void>((done) => cluster.whenFormatted(this.host.clock, () => done(undefined, undefined)));
    const context = yield* this.begin();
    yield* this.awaitWritable(cluster.bookieIds.filter((id) => cluster.machineOf(id) !== newest));
    const backup = cluster.singleTree.copy();
    offline.release();
    const faults = procedures.map((name) => ({ name, fault: cluster.fault(name) }));
    for (; !cluster.areFaultsOver; yield* pause(context.clock, dice.below(second))) {
      yield* this.awaitWritable(cluster.bookieIds);
      const { name, fault } = dice.pick(faults);
      if (!fault.occurs()) continue;
      const candidates = cluster.bookieIds.filter(
        (id) => name !== "metadataRestore" || cluster.machineOf(id) === newest,
      );
      const id = dice.pick(candidates);
      fault.struck(cluster.machineOf(id));
      this.step = `the procedure ${fault.kind} on ${id} has not ended`;
      yield* writers.write(id, 2);
      if (name === "metadataRestore") yield* this.restoreMetadata(context, id, backup);
      else if (name === "cookieRestore") yield* this.restoreCookie(context, id);
      else yield* this.decommissionCutOff(context, id);
      offline.release();
      // Some writers resume before a restore is accepted.
      yield* this.awaitResponse(context, id);
      yield* writers.resume(() => dice.oneIn(2));
      yield* this.awaitWritable([id]);
      yield* this.awaitResponse(context, id);
      yield* writers.resume();
      yield* writers.removeLedgers();
    }
    this.step = undefined;
  }

  /**
   * The backup predates the bookie, so the restore drops its cookie. The bookie is then erased. It learns of the restore
   * from the metadata servers or from the reports of the other bookies, or starts before either shows it.
   */
  private *restoreMetadata({ store }: ClientContext, id: BookieId, backup: SimEnsemble): Task<void> {
    const { cluster, offline, host, dice } = this;
    const { singleTree, root } = cluster;
    const others = cluster.bookieIds.filter((other) => other !== id);
    yield* this.writers.recover();
    // A bookie can only detect a backup that lacks one of its own writes. It saves each write before it sends the next.
    const detectsRestore = (other: BookieId): boolean => {
      const [old, current] = [backup, singleTree].map((one) => one.view(`${root}/cookies/${other}`)?.znode);
      return old?.czxid !== current?.czxid || (old?.version ?? 0) + 2 <= (current?.version ?? 0);
    };
    yield* until(host.clock, () => others.every(detectsRestore));
    yield* offline.stop(host.clock, id);
    for (const other of others) Object.assign(cluster.watch(other), { mayBeRestored: true, kept: [] });
    singleTree.restore(backup);
    const evidence = dice.pick(["record", "reports", "none"] as const);
    if (evidence !== "reports") {
      for (const other of others) cluster.cutOff(cluster.machineOf(other), shortPartition);
      // This ensemble has no log to restore. The scenario `restore` checks the znode of complete servers.
      if (evidence === "record")
        yield* retried(host.clock, () => ensureNode(store.port, "", restorePath.slice(1)));
    } else yield* this.awaitWritable(others);
    this.erase(id);
  }

  /** The bookie returns to a copy of its disk that lacks some fences, and some fenced ledgers altogether. */
  private *restoreCookie({ store, clock }: ClientContext, id: BookieId): Task<void> {
    const { cluster, offline, writers } = this;
    const disk = cluster.world.diskOf(cluster.machineOf(id) as NodeId);
    yield* offline.stop(clock, id);
    const copies = ["journal", "ledgers"].map((path) => ({ path, copy: copyOf(disk, path) }));
    offline.release();
    yield* writers.write(id, 2);
    yield* writers.recover();
    yield* offline.stop(clock, id);
    for (const { path, copy } of copies) disk.tree.setDirectory(path, copy);
    const monitor = cluster.watch(id);
    monitor.salvaged(() => false);
    monitor.mayBeRestored = true;
    const file = disk.tree.find("ledgers/VERSION");
    const cookie = file?.read(0, file.length) ?? new Uint8Array(0);
    const identity = { id, root: cluster.root, ledgerDirectory: "/ledgers" };
    yield* retried(clock, () => recreateCookie(store.port, identity, cookie));
  }

  /** The bookie has lost its registration but still serves, and cannot see the mark that makes it read-only. */
  private *decommissionCutOff(context: ClientContext, id: BookieId): Task<void> {
    const { cluster, offline, host, dice } = this;
    const { world, ensemble, root } = cluster;
    const machine = cluster.machineOf(id);
    yield* this.writers.recover();
    yield* this.awaitResponse(context, id);
    const reachedAt = world.now();
    cluster.watch(id).isLeaving = true;
    const isLong = reachedAt < longPartitionsUntil && dice.oneIn(2);
    cluster.cutOff(machine, isLong ? longPartition : shortPartition);
    yield* pause(host.clock, 1.5 * cluster.sessionTimeout);
    // The response to the last step of an attempt may be lost.
    yield* retried(host.clock, function* () {
      while (ensemble.view(`${root}/cookies/${id}`) !== undefined)
        yield* decommission(context, id, { ...repair, patience });
    });
    // The command cannot distinguish a bookie that does not respond from one that is down.
    if (world.undisturbedSince([machine, host.process.id]) <= reachedAt)
      yield* this.checkRefusesNewLedger(context, id);
    yield* offline.stop(host.clock, id);
    cluster.watch(id).isLeaving = false;
    this.erase(id);
  }

  /** Sends the first entry of a writer that picked the bookie before the decommission. */
  private *checkRefusesNewLedger(context: ClientContext, id: BookieId): Task<void> {
    const ledgerId = yield* retried(context.clock, () => context.store.newId());
    const body = new Uint8Array(32);
    viewOf(body).setBigInt64(0, ledgerId);
    viewOf(body).setBigInt64(16, -1n);
    const masterKey = new Uint8Array(20);
    const response = yield* callBookie(context, id, { type: "add", ledgerId, entryId: 0, masterKey, body });
    if (response?.status !== "EOK") return;
    const what = `is decommissioned, but acknowledges an entry of the new ledger ${ledgerId}`;
    this.cluster.watch(id).fail("decommissioned-holds-nothing", what, ledgerId);
  }

  private erase(id: BookieId): void {
    const { cluster } = this;
    cluster.world.diskOf(cluster.machineOf(id) as NodeId).tree.wipe();
    cluster.loseDisk(id);
  }

  private awaitWritable(ids: readonly BookieId[]): Task<void> {
    return until(this.host.clock, () => ids.every((id) => this.offline.isWritable(id)));
  }

  /** A request on a dead connection would end a writer before it reaches the bookie. */
  private *awaitResponse(context: ClientContext, id: BookieId): Task<void> {
    yield* until(context.clock, () => this.offline.isServing(id));
    while (!(yield* isResponsive(context, id))) yield* pause(context.clock, second / 20);
  }
}

class OperatorProcedures implements SimService {
  readonly roles: SimService["roles"];
  /** A procedure that has just begun restarts its bookie twice, and may wait for idle bookies to write their cookies. */
  readonly restWithin: Micros = 60 * second;
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  private readonly offline: OfflineBookies;
  private readonly newest: string;
  private operator: Operator | undefined;

  constructor(world: ServiceWorld) {
    this.cluster = new LedgerCluster(world);
    this.registry = new LedgerRegistry(world, this.cluster);
    this.newest = world.machines["bookie"]?.at(-1)?.node ?? "";
    this.offline = new OfflineBookies(this.cluster, this.newest);
    this.roles = { bookie: bookies(this.cluster, { observers: [this.offline] }) };
  }

  get acked(): number {
    return this.operator?.writers.acked ?? 0;
  }

  start(): void {
    new RestoreOperator(this.cluster, this.registry);
    this.operator = new Operator(this.cluster, this.registry, this.offline);
    runSteps(this.operator.run(this.newest));
  }

  finish(): void {
    this.cluster.heal();
  }

  waitingFor(): string | undefined {
    return this.operator?.step;
  }
}

export const operatorProcedures: CreateService = (world) => new OperatorProcedures(world);
