import type { Task } from "../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../core/base/units.ts";
import { ledgerName } from "../../../core/ledger/events.ts";
import { ensureNode } from "../../../core/ledger/metadata/ledger-ids.ts";
import { ledgerPath } from "../../../core/ledger/metadata/ledger-path.ts";
import { type Dice, processDice } from "../../engine/dice.ts";
import type { MachinePorts, SimNode } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";
import type { NemesisFault } from "../../faults/catalogue.ts";
import type { Competitor } from "../../faults/fault-controls.ts";
import { bookies, journal } from "./bookies.ts";
import { AnonymousBookies } from "./faults/anonymous-bookies.ts";
import { BackgroundBugs } from "./faults/background-bugs.ts";
import { ClientFaults } from "./faults/client-faults.ts";
import { CorruptResponses } from "./faults/corrupt-responses.ts";
import { DiskAccidents } from "./faults/disk-accidents.ts";
import { EntryCorruption } from "./faults/entry-corruption.ts";
import { FailedCopies } from "./faults/failed-copies.ts";
import { FailedRecoveries } from "./faults/failed-recoveries.ts";
import { FailedShutdowns } from "./faults/failed-shutdowns.ts";
import { JournalCrashes } from "./faults/journal-crashes.ts";
import { LateAcknowledgements } from "./faults/late-acknowledgements.ts";
import { LostRegistrations } from "./faults/lost-registrations.ts";
import { MetadataAccidents } from "./faults/metadata-accidents.ts";
import { OldWatermarks } from "./faults/old-watermarks.ts";
import { ProtectedLedgers } from "./faults/protected-ledgers.ts";
import { ReadErrors } from "./faults/read-errors.ts";
import { SmallVolumes } from "./faults/small-volumes.ts";
import { StartupMetadata } from "./faults/startup-metadata.ts";
import { type ClusterPorts, LedgerCluster } from "./ledger-cluster.ts";
import { drawBookieLimits, drawClientLimits } from "./limits.ts";
import { FinalState } from "./model/final-state.ts";
import type { LedgerModel } from "./model/ledger-model.ts";
import { LedgerRegistry } from "./model/ledger-registry.ts";
import { RepairMonitor } from "./monitor/repair-monitor.ts";
import { ReplacementMonitor } from "./monitor/replacement-monitor.ts";
import { AuditRules } from "./rules/audit-rules.ts";
import { ClientRules, ledgerPaths } from "./rules/client-rules.ts";
import { cookieRules } from "./rules/cookie-rules.ts";
import { metadataRule } from "./rules/metadata-rules.ts";
import { AdminWorkload } from "./workload/admin-workload.ts";
import { BookieProbe } from "./workload/bookie-probe.ts";
import { DecommissionOperator } from "./workload/decommission-operator.ts";
import { SimLedgerClient, type Workload } from "./workload/ledger-client.ts";
import { ReaderWorkload } from "./workload/reader-workload.ts";
import { RestoreOperator } from "./workload/restore-operator.ts";
import { SalvageOperator } from "./workload/salvage-operator.ts";
import { WriterWorkload } from "./workload/writer-workload.ts";

const thinkTimeMax: Micros = 500 * millisecond;
const retryAfter: Micros = 200 * millisecond;

class LedgerService implements SimService {
  /** Re-replication may have to time out on several dead connections in sequence, and garbage collection follows. */
  readonly restWithin: Micros = 45 * second;
  readonly roles: SimService["roles"];
  private readonly world: ServiceWorld;
  private readonly workload: Workload;
  private readonly finalState: FinalState;
  private readonly replacements: ReplacementMonitor;
  private readonly protectedLedgers: ProtectedLedgers;
  private readonly accidents: DiskAccidents | undefined;
  private readonly corruption: EntryCorruption | undefined;
  private readonly operator: DecommissionOperator | undefined;
  private readonly salvages: SalvageOperator | undefined;
  private readonly volumes: SmallVolumes | undefined;
  private readonly clients = new Map<string, SimLedgerClient>();
  private readonly unread = new Set<LedgerModel>();
  private readonly anonymous: AnonymousBookies | undefined;
  private rival: { readonly client: SimLedgerClient; readonly dice: Dice } | undefined;
  private readonly startProbe: () => void;

  constructor(world: ServiceWorld) {
    const has = (name: NemesisFault): boolean => world.world.settings[`nemesis.${name}`] > 0;
    const losesDisks = has("wipe") || has("salvage");
    this.world = world;
    const hasLongIds = world.draw("long-ids", 0) % 4 === 0;
    const cluster = new LedgerCluster(
      world,
      hasLongIds ? (metadata) => ensureNode(metadata, "/ledgers", "idgen-long") : undefined,
    );
    const registry = new LedgerRegistry(world, cluster);
    new ClientRules(cluster, registry);
    new AuditRules(cluster, registry);
    cluster.metadataRules.push(
      ...cookieRules(cluster),
      metadataRule("remove", ledgerPaths, "deletes-only-on-proof", ({ path }) => {
        const id = cluster.ledgerAt(path);
        if (this.workload.models.findLast(({ ledgerId }) => ledgerId === id)?.isDeleted !== false)
          return undefined;
        return { expected: "a call to delete the ledger", actual: "there was none", about: ledgerName(id) };
      }),
    );
    const clientFaults = new ClientFaults(world);
    const limits = drawBookieLimits(world);
    const corruption = new CorruptResponses(cluster.fault("corruptResponse"), registry);
    const crashes = new JournalCrashes(cluster);
    const { entryBytesMax } = limits;
    this.workload = {
      cluster,
      registry,
      clientFaults,
      limits: drawClientLimits(world),
      entryBytesMax,
      losesDisks,
      recoveriesDuringForces: cluster.fault("recoveryDuringForce"),
      spareBookies: has("decommission") ? 1 : 0,
      models: [],
      corrupted: corruption.affected,
      crashes,
      onCreated: new Map(),
      recoverers: new Map(),
    };
    this.finalState = new FinalState(cluster, registry, this.workload.models);
    this.replacements = new ReplacementMonitor(this.workload);
    this.protectedLedgers = new ProtectedLedgers(this.workload);
    this.accidents = has("diskAccident") ? new DiskAccidents(cluster, has("wrongMetadata")) : undefined;
    this.corruption = has("corruptEntryLog") ? new EntryCorruption(cluster, registry) : undefined;
    this.operator = has("decommission")
      ? new DecommissionOperator(this.workload, this.replacements)
      : undefined;
    const isWhole = (): boolean =>
      (world.machines["bookie"] ?? []).every(({ node }) => cluster.hasRejoined(node)) &&
      this.underReplicatedEntry() === undefined;
    this.salvages = has("salvage") ? new SalvageOperator(cluster, isWhole) : undefined;
    this.volumes = has("smallVolume") ? new SmallVolumes(cluster, clientFaults) : undefined;
    // Disk accidents know only the main ledger directory.
    const mayHaveExtras =
      !has("diskAccident") && (this.corruption ?? this.salvages ?? this.volumes) !== undefined;
    const extraDirectories = ["second", "third"].slice(
      0,
      mayHaveExtras ? world.draw("directories", 0) % 3 : 0,
    );
    if (has("wrongMetadata")) new MetadataAccidents(world, cluster);
    const observers = [
      new RepairMonitor(world, cluster, registry),
      corruption,
      crashes,
      new ReadErrors(cluster, registry),
      new LostRegistrations(this.workload),
      new StartupMetadata(this.workload),
      new BackgroundBugs(cluster),
      new FailedCopies(this.workload),
      new FailedRecoveries(this.workload),
      new FailedShutdowns(cluster),
      new LateAcknowledgements(this.workload),
      this.finalState,
      this.replacements,
      this.protectedLedgers,
      ...[this.corruption, this.operator, this.salvages, this.volumes, this.accidents].filter(
        (one) => one !== undefined,
      ),
      // A salvage takes precedence, because only one tool runs before a start.
      new OldWatermarks(cluster),
    ];
    this.anonymous = has("anonymousBookies") ? new AnonymousBookies(cluster) : undefined;
    this.startProbe = () => void new BookieProbe(cluster, limits);
    const segmentBytes = (world.draw("journal", 0) % 2 === 0 ? 64 : 256) * kibibyte;
    this.roles = {
      metadata: cluster.metadataServers,
      // Another bookie may lose its disk only once every entry has its copies again.
      bookie: {
        ...bookies(cluster, {
          limits,
          journal: { ...journal, segmentBytes },
          extraDirectories,
          observers,
          clientFaults,
        }),
        harmedMax: losesDisks ? 1 : 0,
        isWhole: (node) => cluster.hasRejoined(node) && this.underReplicatedEntry() === undefined,
      },
      writer: { createNode: (_, ports) => this.program(ports, startWriter) },
      reader: { createNode: (_, ports) => this.program(ports, startReader) },
    };
  }

  get acked(): number {
    return this.workload.models.reduce((sum, { acknowledged }) => sum + acknowledged + 1, 0);
  }

  private program(ports: MachinePorts, start: (client: SimLedgerClient) => void): SimNode {
    let client: SimLedgerClient | undefined;
    return {
      start: (done) =>
        this.workload.cluster.whenFormatted(ports.clock, () => {
          client = this.addClient(ports);
          start(client);
          done();
        }),
      stop: (done) => (client === undefined ? ports.clock.soon(done) : client.close(done)),
    };
  }

  start(): void {
    this.startProbe();
    this.anonymous?.start();
    this.operator?.start();
    if (this.accidents !== undefined) new RestoreOperator(this.workload.cluster, this.workload.registry);
  }

  /** Recovers the ledger, or deletes it. */
  competitor(objects: readonly string[]): Competitor | undefined {
    const { cluster, models } = this.workload;
    const model = models.find(
      ({ ledgerId }) =>
        objects.includes(ledgerName(ledgerId)) ||
        objects.includes(`${cluster.root}/${ledgerPath("hierarchical", ledgerId)}`),
    );
    if (model === undefined || model.isDeleted) return undefined;
    return (done) => {
      if (this.rival === undefined) {
        const client = this.addClient(this.world.client());
        this.rival = { client, dice: processDice(client.ports, "rival") };
      }
      const { client, dice } = this.rival;
      const deletes = model.metadata?.state === "CLOSED" || dice.oneIn(4);
      if (deletes) client.spawn(new AdminWorkload(client, dice).remove(model), done);
      else client.spawn(new ReaderWorkload(client, dice).open(model, true), done);
    };
  }

  private addClient(ports: ClusterPorts): SimLedgerClient {
    const client = new SimLedgerClient(this.workload, ports);
    this.clients.set(client.name, client);
    return client;
  }

  /** Recovers every ledger and reads it back. */
  finish(): void {
    const { cluster, models } = this.workload;
    cluster.heal();
    const client = this.addClient(this.world.client());
    const reader = new ReaderWorkload(client, processDice(client.ports, "read-back"));
    const { unread } = this;
    function* readBack(model: LedgerModel): Task<void> {
      yield* client.pause(retryAfter);
      if (!model.isDeleted) {
        const opened = yield* reader.open(model, true);
        yield* reader.scan(model, opened, { from: 0, to: Number.POSITIVE_INFINITY, follow: false });
      }
      unread.delete(model);
    }
    // Few at a time, because bookies limit the requests in flight.
    const work = (): void => {
      const model = queue.shift();
      if (model !== undefined)
        client.spawn(readBack(model), () => {
          if (unread.has(model)) queue.push(model);
          work();
        });
    };
    const queue = models.filter(({ isDeleted }) => !isDeleted);
    for (const model of queue) unread.add(model);
    for (let n = 0; n < 4; n++) work();
  }

  /** Includes a ledger whose deletion failed: it still exists, so losing its last copy would block its repair forever. */
  private underReplicatedEntry(): string | undefined {
    for (const { ledgerId, confirmed } of this.workload.models) {
      const lacking = this.workload.registry.underReplicatedEntry(ledgerId, confirmed);
      if (lacking !== undefined) return lacking;
    }
    return undefined;
  }

  waitingFor(): string | undefined {
    const [model] = this.unread;
    if (model !== undefined) return `ledger ${model.ledgerId} has not been read back`;
    for (const client of this.clients.values()) {
      const call = client.waitingFor();
      if (call !== undefined) return call;
    }
    return (
      this.accidents?.waitingFor() ??
      this.corruption?.waitingFor() ??
      this.operator?.waitingFor() ??
      this.salvages?.waitingFor() ??
      this.finalState.waitingFor() ??
      this.replacements.waitingFor() ??
      this.protectedLedgers.waitingFor() ??
      this.underReplicatedEntry() ??
      this.workload.registry.missingCopy()?.text ??
      this.volumes?.waitingFor()
    );
  }
}

function startWriter(client: SimLedgerClient): void {
  const dice = processDice(client.ports, "writer");
  const admin = new AdminWorkload(client, dice);
  function* write(): Task<void> {
    yield* new WriterWorkload(client, dice, ...(yield* admin.create())).run();
  }
  client.repeat(write, () => dice.below(thinkTimeMax));
  client.repeat(
    () => admin.run(),
    () => dice.below(3 * thinkTimeMax),
  );
}

function startReader(client: SimLedgerClient): void {
  const dice = processDice(client.ports, "reader");
  const reader = new ReaderWorkload(client, dice);
  reader.react();
  for (let n = 0; n < 2; n++)
    client.repeat(
      () => reader.run(),
      () => dice.below(2 * thinkTimeMax),
    );
}

/**
 * Ledgers on failing bookies. Clients use the whole API of the ledger client, and a probe the whole bookie
 * protocol.
 * @param scenario its name. With it, one seed picks other limits and accidents in each scenario.
 */
export function ledgers(scenario: string): CreateService {
  return (world) =>
    new LedgerService({ ...world, draw: (stream, key) => world.draw(`${scenario}.${stream}`, key) });
}
