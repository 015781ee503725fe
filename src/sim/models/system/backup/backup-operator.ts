import {
  type BackupDestination,
  type BackupDirectory,
  BackupReader,
} from "../../../../core/backup/backup-reader.ts";
import type { ClusterItem } from "../../../../core/backup/cluster.ts";
import { backUpCluster } from "../../../../core/backup/cluster-backup.ts";
import { restoreCluster } from "../../../../core/backup/cluster-restore.ts";
import { BackupFault } from "../../../../core/backup/fault.ts";
import { type LeasePorts, withLease } from "../../../../core/backup/lease.ts";
import type { LedgerContents } from "../../../../core/backup/manifest.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { NodeId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { runSteps, type Task, wait, withoutWaiting } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { asFault } from "../../../../core/io/faults.ts";
import type { Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import type { Binding } from "../../../../core/stream/binding.ts";
import { StreamStore } from "../../../../core/stream/stream-store.ts";
import { processDice } from "../../../engine/dice.ts";
import type { MachinePorts } from "../../../engine/scenario.ts";
import type { Role } from "../../../engine/service.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import { SimMetadata } from "../../metadata/sim-metadata.ts";
import { scratch } from "../../stream/stream-admin.ts";
import { StreamProcess, type StreamRun } from "../../stream/stream-process.ts";
import { namespace } from "../../stream/stream-settings.ts";
import { ExpectedBackup, failBackup } from "./expected-backup.ts";
import type { PlainLedger } from "./plain-ledgers.ts";
import { checkAcls, checkCreatedAcls, type ProtectedZnode } from "./protected-znodes.ts";
import type { TargetCluster } from "./target-cluster.ts";

/** The rest of the run is for the restore. */
const backupsUntil: Micros = 12 * second;
const timeout: Micros = second;
const restorer = { scheme: "digest", id: "restorer:hash" };
const leaseTimeout: Micros = 450 * millisecond;
export const binding: Binding = {
  bkZkServers: "",
  bkLedgersPath: "",
  sanityCheckTxid: true,
  encodeRegionId: false,
  bkZkServersForReader: "",
  dlZkServersForWriter: "",
  dlZkServersForReader: "",
};
/** Failed servers, links and disks explain these. */
const transientCodes =
  /unavailable$|^(not-enough-bookies|connection-lost|session-expired|bad-version|cancelled|io|full)$/;

/** A machine that takes backups to one directory, and restores one of its generations. It is often interrupted. */
export class BackupOperator {
  readonly role: Role;
  /** The first id that the restored cluster issues. */
  restoredId: bigint | undefined;
  private readonly cancellations: ServiceFault;
  private readonly powerLosses: ServiceFault;
  private readonly run: StreamRun;
  private readonly target: TargetCluster;
  private readonly ledgers: readonly PlainLedger[];
  private readonly acls: readonly ProtectedZnode[];
  /** By the time at which the backup started. */
  private readonly expected = new Map<number, ExpectedBackup>();
  private acknowledgedGeneration = 0;
  /** The generation that is being restored. */
  private chosen: number | undefined;
  private lastFault = "none";

  constructor(
    run: StreamRun,
    target: TargetCluster,
    ledgers: readonly PlainLedger[],
    acls: readonly ProtectedZnode[],
  ) {
    this.acls = acls;
    this.run = run;
    this.cancellations = run.cluster.fault("cancelledBackup");
    this.powerLosses = run.cluster.fault("backupPowerLoss");
    this.target = target;
    this.ledgers = ledgers;
    this.role = {
      createNode: ({ node }, ports) => ({
        start: (done) =>
          run.cluster.whenFormatted(ports.clock, () => {
            runSteps(this.work(node, ports));
            done();
          }),
        stop: (done) => ports.clock.soon(done),
      }),
      waitingFor: () =>
        this.restoredId === undefined
          ? `no backup has been restored; the last fault: ${this.lastFault}`
          : undefined,
    };
  }

  private *work(node: NodeId, ports: MachinePorts): Task<void> {
    const { run } = this;
    const { world } = run;
    const { life } = ports.process;
    const dice = processDice(ports, "backup");
    const [source, target] = [new StreamProcess(run, ports), this.target.connect(ports)];
    const progress: BackupDirectory["progress"] = (step) => {
      if (step === "copied" && this.cancellations.strikes(this.target.isTouched ? 10 : 1))
        throw new LogError("cancelled", "interrupted");
    };
    const directory = { disk: ports.disk, path: "backup", progress };
    // The claim of an earlier life expires, as on a shared file system.
    const lease: LeasePorts = {
      ...directory,
      clock: ports.clock,
      random: ports.random,
      hasLocalLock: false,
      timeout: leaseTimeout,
      waiting: () => undefined,
    };
    const cutPower = (): void => {
      if (!run.isFinished && ports.process.life === life) world.restart(node, "power");
    };
    while (this.restoredId === undefined) {
      yield* source.sleep(dice.below(300 * millisecond));
      try {
        const backup = yield* this.checkDirectory(directory);
        if (this.powerLosses.strikes()) world.at(world.now() + dice.below(600 * millisecond), cutPower);
        if (backup?.manifest.generation === this.acknowledgedGeneration && world.now() > backupsUntil) {
          this.chosen ??= this.choose(dice.pick(backup.generations));
          yield* this.restore(ports, target, backup.select(this.chosen));
        } else yield* this.backUp(source, directory, lease);
      } catch (error) {
        const { code, message } = asFault(error);
        this.lastFault = message;
        if (!transientCodes.test(code) && !(code === "damaged" && message.includes(scratch)))
          failBackup(run, "backup-is-complete", `the operator fails with ${code}: ${message}`);
      }
    }
  }

  private *backUp(source: StreamProcess, directory: BackupDirectory, ports: LeasePorts): Task<void> {
    yield* wait<void>((done) => directory.disk.makeDirectory(directory.path, done));
    yield* withLease(ports, (lease) => this.backUpTo(source, { ...directory, lease }));
  }

  private *backUpTo(source: StreamProcess, directory: BackupDestination): Task<void> {
    const context = yield* source.ledgers.begin();
    const expected = new ExpectedBackup(this.run, this.ledgers, this.acls);
    this.expected.set(Math.floor(context.clock.wall() / millisecond), expected);
    const scope = {
      namespaces: [{ path: namespace, createdAtMs: 0, binding }],
      isOnCluster: () => true,
      // No generation of so short a run would expire by its age.
      retention: { ageMsMin: 0 },
    };
    const { metadata } = source;
    const aclStores = metadata instanceof SimMetadata ? { ledgers: metadata, streams: metadata } : undefined;
    const { generation } = yield* backUpCluster(
      { context, streamMetadata: metadata, timeout, aclStores },
      scope,
      directory,
    );
    expected.settle();
    this.acknowledgedGeneration = generation;
    source.events.emit({ action: "completes", about: [`backup ${generation}`] });
  }

  /** Whatever has happened since, the directory holds the last backup that succeeded, or a later complete one. */
  private *checkDirectory(directory: BackupDirectory): Task<BackupReader<ClusterItem> | undefined> {
    const backup = yield* BackupReader.find<ClusterItem>(directory);
    if ((backup?.manifest.generation ?? 0) < this.acknowledgedGeneration)
      failBackup(this.run, "backup-is-complete", `backup ${this.acknowledgedGeneration} is lost`);
    if (backup === undefined) return undefined;
    const { generations, manifest } = backup;
    if (generations.length < Math.min(3, manifest.generation))
      failBackup(this.run, "backup-keeps-generations", `only ${generations.length} generations are kept`);
    yield* backup.verifyAll();
    for (const generation of generations) {
      const items: ClusterItem[] = [];
      yield* generation.forEachItem(withoutWaiting((item) => items.push(item)));
      this.expectedOf(generation).checkCatalog(items);
    }
    return backup;
  }

  private choose(backup: BackupReader): number {
    this.target.observeCreations(checkCreatedAcls(this.run, this.target.root, this.expectedOf(backup).acls));
    return backup.manifest.generation;
  }

  private expectedOf({ manifest }: BackupReader): ExpectedBackup {
    const expected = this.expected.get(manifest.startedAtMs);
    assert(expected !== undefined, "the operator has started this backup");
    expected.settle();
    return expected;
  }

  /** The operator ignores the result of a restore. Once a client accepts the cluster, it must be complete. */
  private *restore(
    ports: MachinePorts,
    metadata: SimMetadata,
    backup: BackupReader<ClusterItem>,
  ): Task<void> {
    const { ledgers, context } = this.target.client(ports, metadata);
    try {
      if (!this.target.isTouched || (yield* isRefused(ledgers)))
        return yield* restoreCluster(
          {
            context,
            streamMetadata: metadata,
            timeout,
            aclStores: { ledgers: metadata, streams: metadata },
            restorer,
            *createNamespaces() {},
          },
          backup,
          backup.manifest.contents as LedgerContents,
        );
      yield* checkAcls(this.run, metadata, context.store.root, this.expectedOf(backup).acls);
      yield* this.expectedOf(backup).checkRestored({
        clock: ports.clock,
        ledgers,
        store: new StreamStore(metadata, namespace),
      });
      this.restoredId = yield* context.store.newId();
    } catch (error) {
      // The request that ends an earlier restore may have been in flight.
      if (!(error instanceof BackupFault && error.code === "not-empty") || (yield* isRefused(ledgers)))
        throw error;
    } finally {
      ledgers.close();
    }
  }
}

function* isRefused(ledgers: Ledgers): Task<boolean> {
  try {
    yield* ledgers.begin();
    return false;
  } catch (error) {
    if (asFault(error).cause instanceof LogError) return true;
    throw error;
  }
}
