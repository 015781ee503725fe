import type { Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { MachinePorts, SimNode } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";
import type { Competitor } from "../../faults/fault-controls.ts";
import { bookies } from "../ledger/bookies.ts";
import { LedgerCluster } from "../ledger/ledger-cluster.ts";
import { LedgerRegistry } from "../ledger/model/ledger-registry.ts";
import { ClientRules } from "../ledger/rules/client-rules.ts";
import { deletionRules } from "./deletion-rules.ts";
import { DirectWriters } from "./direct-writers.ts";
import { addRetiredBookie, EnsembleMonitor } from "./ensemble-monitor.ts";
import { FinalChecks } from "./final-checks.ts";
import { NamespaceModel } from "./namespace-model.ts";
import { proxies } from "./proxies.ts";
import { prepareNamespace, StreamAdmin } from "./stream-admin.ts";
import { StreamProcess, type StreamRun } from "./stream-process.ts";
import { query, truncate } from "./stream-queries.ts";
import { pickStart, readBriefly, StreamFollower } from "./stream-readers.ts";
import {
  drawExpiringSettings,
  drawSettings,
  namespace,
  plans,
  type StreamSettings,
} from "./stream-settings.ts";
import { StreamWriterClient } from "./stream-writers.ts";

interface Waiting {
  readonly waitingFor: string | undefined;
}

export class Streams implements SimService {
  readonly roles: SimService["roles"];
  readonly restWithin: Micros;
  readonly run: StreamRun;
  private readonly registry: LedgerRegistry;
  /** The clients of each machine since its last restart. */
  private readonly clients = new Map<string, Waiting[]>();
  private admin: StreamAdmin | undefined;
  private rival: { readonly process: StreamProcess; readonly writers: DirectWriters } | undefined;
  private final: FinalChecks | undefined;

  constructor(world: ServiceWorld, checksProgress: boolean, settings: StreamSettings = drawSettings(world)) {
    const cluster = new LedgerCluster(world, function* (metadata) {
      yield* prepareNamespace(metadata);
      yield* addRetiredBookie(metadata, "/ledgers");
    });
    // The final checks abandon a segment. A sweep completes it once it is old, and only then can it age and expire.
    this.restWithin = (settings.config.retention.expiresIdle === true ? 60 : 40) * second;
    const models = new NamespaceModel(world, cluster, settings.config.retention);
    this.run = {
      world,
      cluster,
      models,
      ensembles: new EnsembleMonitor(cluster, settings.config),
      settings,
      created: new Set(),
      deletedAt: new Map(),
      isFinished: false,
      acked: 0,
    };
    this.registry = new LedgerRegistry(world, cluster);
    new ClientRules(cluster, this.registry);
    cluster.metadataRules.push(...deletionRules(cluster, this.registry, models));
    this.roles = {
      metadata: cluster.metadataServers,
      bookie: bookies(cluster, {
        needsWholeEnsembles: settings.config.writeQuorumSize === settings.config.ackQuorumSize,
      }),
      proxy: proxies(this.run, (proxy) =>
        checksProgress ? this.run.ensembles.calmSince(proxy) : Number.POSITIVE_INFINITY,
      ),
      writer: { createNode: ({ node }, ports) => this.program(node, ports, write) },
      reader: { createNode: ({ node }, ports) => this.program(node, ports, read) },
    };
  }

  get acked(): number {
    return this.run.acked;
  }

  private program(
    node: string,
    ports: MachinePorts,
    main: (process: StreamProcess, clients: Waiting[]) => void,
  ): SimNode {
    const clients: Waiting[] = [];
    this.clients.set(node, clients);
    return {
      start: (done) =>
        this.run.cluster.whenFormatted(ports.clock, () => {
          main(new StreamProcess(this.run, ports), clients);
          done();
        }),
      stop: (done) => ports.clock.soon(done),
    };
  }

  start(): void {
    const host = this.run.world.client();
    this.run.cluster.whenFormatted(host.clock, () => {
      const process = new StreamProcess(this.run, host);
      const admin = new StreamAdmin(process);
      this.admin = admin;
      function* main(): Task<void> {
        yield* admin.createAll();
        process.repeat(2 * second, () => admin.operate());
      }
      process.spawn(main());
    });
  }

  /** Takes the stream over, or truncates it. */
  competitor(objects: readonly string[]): Competitor | undefined {
    const { run } = this;
    const plan = plans.find(({ name }) =>
      objects.some((object) => object === `stream ${name}` || object.startsWith(`${namespace}/${name}/<`)),
    );
    const model = plan && run.models.streams.get(plan.name);
    if (plan === undefined || model === undefined || !run.created.has(model)) return undefined;
    return (done) => {
      const process = this.rival?.process ?? new StreamProcess(run, run.world.client());
      this.rival ??= { process, writers: new DirectWriters(process) };
      const takesOver = plan.hasDirectWriters === true && process.draw(4) !== 0;
      process.spawn(
        takesOver ? this.rival.writers.write({ plan, model }, "close") : truncate(process, model),
        done,
      );
    };
  }

  finish(): void {
    const { run } = this;
    run.isFinished = true;
    run.cluster.heal();
    this.final = new FinalChecks(new StreamProcess(run, run.world.client()), () => this.admin?.activity);
  }

  waitingFor(): string | undefined {
    for (const one of [this.final, ...[...this.clients.values()].flat()])
      if (one?.waitingFor !== undefined) return one.waitingFor;
    return undefined;
  }

  checkEnd(): void {
    this.registry.checkEnd(this.run.models.expectedLedgers());
  }
}

function write(process: StreamProcess, clients: Waiting[]): void {
  let client = new StreamWriterClient(process, process.name);
  let replaced = 0;
  clients[0] = client;
  process.repeat(350 * millisecond, function* () {
    yield* client.burst();
    yield* process.sleep(25 * millisecond);
    if (process.draw(client.isRedirected ? 3 : 60) !== 0) return;
    client.close();
    client = new StreamWriterClient(process, `${process.name}.c${replaced++}`);
    clients[0] = client;
  });
  const direct = new DirectWriters(process);
  process.repeat(2_500 * millisecond, () => direct.writeAny());
}

function read(process: StreamProcess, clients: Waiting[]): void {
  process.spawn(
    (function* () {
      while (clients.length < 3) {
        yield* process.sleep(100 * millisecond + process.draw(second));
        const model = process.pickStream(({ weight }) => weight + 1)?.model;
        if (model !== undefined) clients.push(new StreamFollower(process, model, pickStart(process, model)));
      }
    })(),
  );
  process.repeat(300 * millisecond, () => readBriefly(process));
  process.repeat(600 * millisecond, () => query(process));
  process.repeat(5 * second, function* () {
    const model = process.pickStream()?.model;
    if (model === undefined) return;
    if (process.draw(2) === 0) process.spawn(truncate(process, model));
    yield* truncate(process, model);
  });
}

/**
 * Streams on bookies and write proxies, with clients that use every operation. Each process has its own
 * machine.
 */
export const streams: CreateService = (world) => new Streams(world, false);

/** Also checks that fault-free proxies make progress. The scenario must not fill disks or stall links. */
export const streamsWithProgress: CreateService = (world) => new Streams(world, true);

/** The same, with clients that do not have a stalled owner deposed, which would hide that its writer fails. */
export const streamsWithPatientClients: CreateService = (world) => {
  const drawn = drawSettings(world);
  const client = { ...drawn.client, responseTimeout: 15 * second, backlogTimeout: 16 * second };
  return new Streams(world, true, { ...drawn, client });
};

class ExpiringStreams extends Streams {
  override waitingFor(): string | undefined {
    return super.waitingFor() ?? this.run.models.unexpiredSegment();
  }
}

/** If idle streams expire, the run ends only when no segment has a ledger left. */
export const expiringStreams: CreateService = (world) =>
  new ExpiringStreams(world, false, drawExpiringSettings(world));
