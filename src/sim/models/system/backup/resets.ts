import { resetCluster } from "../../../../core/backup/cluster-reset.ts";
import { BackupFault } from "../../../../core/backup/fault.ts";
import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { anyVersion, type Metadata, restorePath, type ZnodeStat } from "../../../../core/io/metadata.ts";
import { pause } from "../../../../core/io/pause.ts";
import { formatCluster } from "../../../../core/ledger/metadata/cluster.ts";
import { createBelow, ensureNode } from "../../../../core/ledger/metadata/ledger-ids.ts";
import { ledgerPath } from "../../../../core/ledger/metadata/ledger-path.ts";
import { StreamStore } from "../../../../core/stream/stream-store.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { MachinePorts } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { ServiceFault } from "../../../engine/service-fault.ts";
import { faultFreeEnsemble, SimEnsemble } from "../../metadata/ensemble.ts";
import { SimMetadata } from "../../metadata/sim-metadata.ts";
import { binding } from "./backup-operator.ts";

const root = "/ledgers";
const namespace = "/streams";
const instanceId = "cluster";
const nothing = new Uint8Array(0);
const unrelatedPaths = ["/application", "/application/configuration"];

/** What the metadata servers hold when the operator runs the command. Only `restored` may be deleted. */
const situations = {
  restored: "restored metadata",
  live: "a cluster whose bookies are down",
  "bookie-ran": "a cluster whose bookies have run since its metadata was restored",
  "stream-created": "a namespace that has been used since its metadata was restored",
  "bookie-registered": "a cluster with a registered bookie",
  foreign: "another cluster",
} as const;
type Situation = keyof typeof situations;

/** An operator repeats `restore --reset` until it ends, although the command is interrupted and loses responses. */
class Resets implements SimService {
  readonly roles = {
    operator: {
      createNode: (_: unknown, ports: MachinePorts) => ({
        start: (done: () => void) => {
          ports.clock.soon(done);
          runSteps(this.operate(ports));
        },
        stop: (done: () => void) => ports.clock.soon(done),
      }),
    },
  };
  private readonly world: ServiceWorld;
  private readonly ensemble: SimEnsemble;
  private readonly situation: Situation;
  /** The znodes before the first attempt. Empty until they are written. */
  private before: readonly string[] = [];
  private outcome: "reset" | "refused" | undefined;

  constructor(world: ServiceWorld) {
    const breaks = new ServiceFault(world, "metadataBreak");
    const mayBreak = (): boolean => this.before.length > 0 && breaks.isActive;
    const dice = worldDice(world, "situation");
    this.world = world;
    this.situation = dice.oneIn(3) ? "restored" : dice.pick(Object.keys(situations) as Situation[]);
    this.ensemble = new SimEnsemble(world.world, {
      ...faultFreeEnsemble,
      latencyMax: 20 * millisecond,
      get breakEvery() {
        return mayBreak() ? breaks.rate : 0;
      },
    });
  }

  get acked(): number {
    return this.ensemble.lastZxid;
  }

  start(): void {
    const { process, clock } = this.world.client();
    this.world.world.steps.exempt(process);
    runSteps(this.populate(new SimMetadata(this.ensemble, process, clock)));
  }

  private *populate(metadata: Metadata): Task<void> {
    const { situation } = this;
    const store = new StreamStore(metadata, namespace);
    yield* formatCluster(metadata, root, {
      layout: "hierarchical",
      instanceId: situation === "foreign" ? "other" : instanceId,
    });
    for (const path of [namespace, ...unrelatedPaths]) yield* ensureNode(metadata, "", path.slice(1));
    for (const path of ["cookies/bookie", ...[1n, 2n, 20_000n].map((id) => ledgerPath("hierarchical", id))])
      yield* createBelow(metadata, root, path, nothing, "persistent");
    for (const name of ["orders", "nested/orders"]) yield* store.create(name);
    if (situation === "bookie-registered")
      yield* createBelow(metadata, root, "available/bookie", nothing, "ephemeral");
    // This ensemble has no log to restore. The scenario `restore` checks the znode of complete servers.
    if (situation !== "live") yield* ensureNode(metadata, "", restorePath.slice(1));
    if (situation === "bookie-ran")
      yield* wait<ZnodeStat>((done) => metadata.set(`${root}/cookies/bookie`, utf8("1"), anyVersion, done));
    if (situation === "stream-created") yield* store.create("later");
    this.before = [...this.ensemble.tree.entries()].map(([path]) => path);
  }

  private *operate({ clock, process }: MachinePorts): Task<void> {
    const metadata = new SimMetadata(this.ensemble, process, clock);
    while (this.outcome === undefined) {
      yield* pause(clock, 50 * millisecond);
      if (this.before.length === 0) continue;
      const namespaces = [
        { path: namespace, createdAtMs: this.ensemble.view(namespace)?.znode.ctime ?? 0, binding },
      ];
      try {
        const former = { clock, metadata, streamMetadata: metadata, root, timeout: second / 2 };
        yield* resetCluster(former, instanceId, { namespaces });
        this.outcome = "reset";
      } catch (error) {
        if (asFault(error) instanceof BackupFault) this.outcome = "refused";
      }
    }
  }

  finish(): void {}

  waitingFor(): string | undefined {
    return this.outcome === undefined ? "the reset has not ended" : undefined;
  }

  checkEnd(): void {
    const { situation, ensemble } = this;
    const isDoomed = (path: string): boolean =>
      situation === "restored" && (path.startsWith(root) || path.startsWith(`${namespace}/`));
    // An interrupted attempt may leave the empty parents of a stream, which the restore creates anyway.
    const checked = this.before.filter(
      (path) => !path.startsWith(`${namespace}/`) || path.includes("<default>"),
    );
    const wrong = checked.find((path) => (ensemble.view(path) === undefined) !== isDoomed(path));
    if (wrong === undefined && (this.outcome === "reset") === (situation === "restored")) return;
    const what =
      wrong === undefined ? `ends as ${this.outcome}` : `${isDoomed(wrong) ? "keeps" : "deletes"} ${wrong}`;
    this.world.fail({
      checker: "resets-only-restored-metadata",
      kind: "safety",
      message: `a reset of ${situations[situation]} ${what}`,
      explanation: "It must delete the ledgers and streams of restored metadata, and nothing else.",
    });
  }
}

export const resets: CreateService = (world) => new Resets(world);
