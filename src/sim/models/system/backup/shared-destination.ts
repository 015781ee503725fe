import {
  type BackupDirectory,
  BackupReader,
  type CatalogItem,
  isIntact,
} from "../../../../core/backup/backup-reader.ts";
import { type BackupWriter, writeBackup } from "../../../../core/backup/backup-writer.ts";
import { generationsOf } from "../../../../core/backup/generations.ts";
import { BackupLease, type LeasePorts, withLease } from "../../../../core/backup/lease.ts";
import type { Manifest } from "../../../../core/backup/manifest.ts";
import type { BackupFile } from "../../../../core/backup/record-file.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { runSteps, type Task, wait, withoutWaiting } from "../../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { pause } from "../../../../core/io/pause.ts";
import { type Dice, processDice, worldDice } from "../../../engine/dice.ts";
import type { MachinePorts } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { ServiceFault } from "../../../engine/service-fault.ts";
import { type Attempt, KeptGenerations } from "./kept-generations.ts";
import { type FileServer, Mount, type RenameOver } from "./mount.ts";

const path = "backup";
const timeout: Micros = 900 * millisecond;
const writers = 3;
const partsRetained = 4;

/** The source is a sequence of immutable parts, of which it retains the newest. */
interface PartItem extends CatalogItem {
  readonly key: string;
}

/** Several machines back up to one directory, and another reads it. They run in the file server's process. */
class SharedDestination implements SimService {
  readonly roles: SimService["roles"];
  /** The parts in the backups that have succeeded. */
  acked = 0;
  /** The generation of the newest of those. */
  private newest = 0;
  private readonly world: ServiceWorld;
  private readonly stalls: ServiceFault;
  private readonly cancellations: ServiceFault;
  private readonly renameOver: RenameOver;
  private readonly generations = new Set<number>();
  private readonly kept: KeptGenerations;
  private newestPart = partsRetained;
  private attempts = 0;
  /** What the latest attempt had copied when it was cancelled. */
  private progress: { readonly attempt: number; readonly keys: readonly string[] } | undefined;
  private isFinished = false;
  private isBackedUp = false;
  private isVerified = false;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.stalls = new ServiceFault(world, "stalledBackup", () => this.isFinished);
    this.cancellations = new ServiceFault(world, "cancelledBackup", () => this.isFinished);
    this.renameOver = worldDice(world, "mount").pick(["atomic", "refused", "removes-first"]);
    this.kept = new KeptGenerations(worldDice(world, "calendar"));
    this.roles = {
      share: {
        createNode: (_, ports) => ({
          start: (done) => {
            runSteps(this.run(ports));
            done();
          },
          stop: (done) => ports.clock.soon(done),
        }),
      },
    };
  }

  start(): void {}

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    return this.isVerified ? undefined : "no backup has succeeded since the faults ended";
  }

  private fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: "", about: [] });
  }

  private *run(ports: MachinePorts): Task<void> {
    yield* wait<void>((done) => ports.disk.makeDirectory(path, done));
    const server = { ...ports, renameOver: this.renameOver, beingWritten: new Set<string>() };
    for (let n = 0; n < writers; n++) runSteps(this.write(ports, server, `writer${n}`));
    const dice = processDice(ports, "reader");
    while (!this.isVerified) {
      yield* pause(ports.clock, dice.below(timeout));
      yield* this.read(ports);
    }
  }

  private leasePorts(
    { clock, random, process }: MachinePorts,
    name: string,
    disk: LeasePorts["disk"],
  ): LeasePorts {
    const draw = (stream: string, key: number): number =>
      random.draw(`${name}.${process.life}.${stream}`, key);
    return { disk, path, clock, random: { draw }, hasLocalLock: false, timeout, waiting: () => undefined };
  }

  private *write(ports: MachinePorts, server: FileServer, name: string): Task<void> {
    const dice = processDice(ports, name);
    const mount = new Mount(server, (operation, file) => {
      const isRisky = operation !== "open" && !file.includes(".lock");
      return this.stalls.strikes(isRisky ? 8 : 1) ? dice.between(timeout, 4 * timeout) : 0;
    });
    const directory = { disk: mount, path, progress: () => undefined };
    while (!this.isBackedUp) {
      yield* pause(ports.clock, dice.below(timeout / 2));
      const { stalls } = mount;
      const copied: string[] = [];
      let attempt = 0;
      try {
        let dated: Attempt | undefined;
        const manifest = yield* withLease(this.leasePorts(ports, name, mount), (lease) => {
          attempt = ++this.attempts;
          dated = this.kept.begin(name === "writer0");
          return writeBackup<PartItem>({ ...directory, lease }, { cluster: "source", ...dated }, (writer) =>
            this.copy(writer, attempt, copied, { ports, dice }),
          );
        });
        const { generation } = manifest;
        if (dated !== undefined) this.kept.succeed(generation, dated);
        if (this.kept.isOverdue(generationsOf(manifest).map(({ startedAtMs }) => startedAtMs)))
          this.fail("backup-keeps-generations", `backup ${generation} keeps a generation that has expired`);
        if (this.generations.has(generation))
          this.fail("backup-has-one-writer", `two writers commit generation ${generation}`);
        this.generations.add(generation);
        this.newest = Math.max(this.newest, generation);
        this.acked += partsRetained;
        this.isBackedUp ||= this.isFinished;
      } catch (error) {
        const { code, message } = asFault(error);
        if (code === "cancelled") this.progress = { attempt, keys: copied };
        else if (code !== "locked" && mount.stalls === stalls)
          this.fail("backup-has-one-writer", `${name} has not stalled, but fails: ${message}`);
      }
    }
  }

  private *copy(
    writer: BackupWriter<PartItem>,
    attempt: number,
    copied: string[],
    { ports, dice }: { readonly ports: MachinePorts; readonly dice: Dice },
  ): Task<Manifest["contents"]> {
    const last = this.newestPart + dice.below(3);
    this.newestPart = last;
    const keys = Array.from({ length: partsRetained }, (_, n) => String(last - n));
    const earlier = new Map<string, BackupFile | undefined>();
    if (writer.previous !== undefined)
      yield* writer.previous.forEachItem(withoutWaiting(({ key, files }) => earlier.set(key, files[0])));
    yield* writer.kept.discard(({ key }) => !keys.includes(key));
    for (const { key, file } of writer.kept.all) earlier.set(key, file);
    for (const key of keys) {
      let file = earlier.get(key);
      if (file === undefined || !(yield* isIntact(writer.directory, file))) {
        if (
          attempt === this.attempts &&
          this.progress?.attempt === attempt - 1 &&
          this.progress.keys.includes(key)
        )
          this.fail("backup-keeps-its-progress", `part ${key} is copied again`);
        if (dice.oneIn(20)) yield* pause(ports.clock, 2 * timeout);
        file = yield* writer.writeFile("log", (records) => records.append([utf8(key)]));
        yield* writer.kept.add({ key, file });
        copied.push(key);
      }
      if (this.cancellations.strikes()) throw new LogError("cancelled", "interrupted");
      yield* writer.add({ key, files: [file] });
    }
    return { kind: "log", group: "g", node: "n", first: last - partsRetained + 1, last };
  }

  /**
   * The directory holds the last backup that succeeded, or a later one, and the generations that the retention
   * requires. All stay whole for as long as they are being read.
   */
  private *read(ports: MachinePorts): Task<void> {
    const { newest, isBackedUp } = this;
    const directory: BackupDirectory = { disk: ports.disk, path, progress: () => undefined };
    const lease = new BackupLease(this.leasePorts(ports, "reader", ports.disk), "reader");
    try {
      yield* lease.share();
      const backup = yield* BackupReader.find<PartItem>(directory);
      if ((backup?.manifest.generation ?? 0) < newest)
        this.fail("backup-is-complete", `backup ${newest} is lost`);
      const missing = this.kept.missingFrom(
        backup?.generations.map(({ manifest }) => manifest.generation) ?? [],
      );
      if (missing !== undefined)
        this.fail("backup-keeps-generations", `generation ${missing} is deleted too early`);
      yield* pause(ports.clock, timeout / 10);
      if (backup !== undefined) yield* backup.verifyAll();
      this.isVerified = isBackedUp;
    } catch (error) {
      this.fail("backup-is-complete", `the backup cannot be read: ${asFault(error).message}`);
    }
    yield* lease.release();
  }
}

export const sharedDestination: CreateService = (world) => new SharedDestination(world);
