import type { NodeId } from "../../../../core/base/brand.ts";
import { runSteps, type Task } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { rethrowBug } from "../../../../core/io/faults.ts";
import type { Metadata } from "../../../../core/io/metadata.ts";
import { BookieNode } from "../../../../core/ledger/bookie/bookie-node.ts";
import type { ClientContext } from "../../../../core/ledger/client/context.ts";
import { Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import { formatCluster } from "../../../../core/ledger/metadata/cluster.ts";
import { ensureNode } from "../../../../core/ledger/metadata/ledger-ids.ts";
import { LedgerStore } from "../../../../core/ledger/metadata/ledger-store.ts";
import type { Acl } from "../../../../core/metadata/records.ts";
import type { MachineAddress, MachinePorts, SimNode } from "../../../engine/scenario.ts";
import type { Role, ServiceWorld } from "../../../engine/service.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import { journal, repair, smallLimits } from "../../ledger/bookies.ts";
import { type ClusterPorts, limits, sessionTimeout } from "../../ledger/ledger-cluster.ts";
import { diskCapacity } from "../../ledger/model/bookie-model.ts";
import { SimEnsemble } from "../../metadata/ensemble.ts";
import { SimMetadata } from "../../metadata/sim-metadata.ts";
import { namespace } from "../../stream/stream-settings.ts";

const root = "/restored";
const port = 3181;
const restartDelay: Micros = 300 * millisecond;

/** The empty cluster that a backup is restored into: metadata of its own, and bookies that fail like any machine. */
export class TargetCluster {
  readonly root: string = root;
  readonly bookies: Role = { createNode: (spec, ports) => this.bookie(spec, ports) };
  /** The latest process of each bookie that is not kept down. */
  readonly running: Map<NodeId, BookieNode> = new Map();
  /** Machines whose next process runs no bookie. */
  readonly keptDown: Set<NodeId> = new Set();
  private readonly world: ServiceWorld;
  private readonly ensemble: SimEnsemble;
  private isFormatted = false;

  constructor(service: ServiceWorld, breaks: ServiceFault) {
    const { world, client } = service;
    const mayBreak = (): boolean => this.isFormatted && breaks.isActive;
    this.world = service;
    this.ensemble = new SimEnsemble(world, {
      latencyMin: 0.2 * millisecond,
      latencyMax: 3 * millisecond,
      get breakEvery() {
        return mayBreak() ? breaks.rate : 0;
      },
    });
    const host = client();
    world.steps.exempt(host.process);
    runSteps(this.format(this.connect(host)));
  }

  private *format(metadata: Metadata): Task<void> {
    yield* formatCluster(metadata, root, { layout: "hierarchical", instanceId: "target" });
    yield* ensureNode(metadata, "", namespace.slice(1));
    this.isFormatted = true;
  }

  connect({ process, clock }: ClusterPorts): SimMetadata {
    return new SimMetadata(this.ensemble, process, clock, sessionTimeout);
  }

  /** Calls `created` for each znode that appears from now on, with the ACL that it has at that moment. */
  observeCreations(created: (path: string, acl: readonly Acl[]) => void): void {
    this.ensemble.observe((path) => {
      const znode = this.ensemble.view(path)?.znode;
      if (znode?.czxid === this.ensemble.lastZxid) created(path, znode.acl);
    });
  }

  /** Whether a restore has changed anything. */
  get isTouched(): boolean {
    return (
      this.ensemble.view(`${root}/idgen-long`) !== undefined || this.ensemble.view(`${root}/00`) !== undefined
    );
  }

  /** A new client, and the same without the check for an unfinished restore. */
  client(
    { clock, random, wire }: ClusterPorts,
    metadata: Metadata,
  ): { readonly ledgers: Ledgers; readonly context: ClientContext } {
    const ledgers = new Ledgers({ clock, random, network: wire, metadata }, { root, limits });
    const store = new LedgerStore(metadata, root, "hierarchical");
    return {
      ledgers,
      context: { clock, store, bookies: ledgers.bookies, limits: ledgers.limits, writers: new Set() },
    };
  }

  private bookie({ address, node }: MachineAddress, ports: MachinePorts): SimNode {
    const { world } = this;
    const { clock, disk, wire, random, process } = ports;
    this.running.delete(node);
    if (this.keptDown.has(node))
      return { start: (done) => clock.soon(done), stop: (done) => clock.soon(done) };
    const { life } = process;
    const host = address.replace(/:\d+$/, "");
    const id = `${host}:${port}`;
    const restart = (error: Error): void => {
      rethrowBug(error);
      world.at(world.now() + restartDelay, () => {
        if (process.life === life) world.restart(node);
      });
    };
    const bookie = new BookieNode(
      {
        id,
        root,
        listen: id,
        journalDirectory: "journal",
        ledgerDirectory: "ledgers",
        journalName: "/journal",
        ledgerName: "/ledgers",
        extraDirectories: [],
        service: { endpoints: [{ id: "bookie", host, port, protocol: "bookie-rpc" }], properties: [] },
        readOnly: false,
        connectionsMax: 100,
        journal,
        limits: smallLimits,
        collectInterval: second,
        checkpointInterval: second,
        clientLimits: limits,
        repair,
      },
      { clock, disk, wire, random, metadata: this.connect(ports), capacity: () => diskCapacity },
      {
        failed: restart,
        corruptionFound: () => undefined,
        readOnly: () => undefined,
        metadataProblem: () => undefined,
      },
    );
    this.running.set(node, bookie);
    return {
      start: (done) =>
        void clock.at(clock.monotonic() + restartDelay, () =>
          bookie.start((error) => (error === undefined ? done() : restart(error))),
        ),
      stop: (done) => clock.soon(done),
    };
  }
}
