import { type Micros, second } from "../../../../../core/base/units.ts";
import { drain } from "../../../../../core/io/drain.ts";
import type { Metadata } from "../../../../../core/io/metadata.ts";
import { BookieNode } from "../../../../../core/ledger/bookie/bookie-node.ts";
import { defaultBookieLimits } from "../../../../../core/ledger/bookie/limits.ts";
import { Ledgers } from "../../../../../core/ledger/client/ledgers.ts";
import { defaultStreamConfig } from "../../../../../core/stream/stream-ports.ts";
import type { Role, ServiceWorld } from "../../../../engine/service.ts";
import { type ClusterPorts, LedgerCluster } from "../../../ledger/ledger-cluster.ts";
import { diskCapacity } from "../../../ledger/model/bookie-model.ts";
import { nodeLimits } from "../loaded-service.ts";
import { LaggingAdds } from "./lagging-adds.ts";

/** Of the loaded ledgers and streams. */
export const ackQuorumSize: number = defaultStreamConfig.ackQuorumSize;
const port = 3181;
const sessionTimeout: Micros = 10 * second;

/** Bookies and their clients with production's limits. Their metadata is one tree, which is never the bottleneck. */
export class DefaultBookies {
  readonly cluster: LedgerCluster;
  readonly laggingAdds: LaggingAdds = new LaggingAdds(ackQuorumSize);

  constructor(world: ServiceWorld) {
    this.cluster = new LedgerCluster(world);
    this.cluster.sessionTimeout = sessionTimeout;
    this.cluster.heal();
  }

  connect(ports: ClusterPorts): { readonly metadata: Metadata; readonly ledgers: Ledgers } {
    const { clock, random, wire, events } = ports;
    const metadata = this.cluster.metadata(ports);
    const { root } = this.cluster;
    const ledgers = new Ledgers({ clock, random, network: wire, metadata, events }, { root });
    this.laggingAdds.watch(ledgers.bookies);
    return { metadata, ledgers };
  }

  readonly role: Role = {
    createNode: ({ address }, ports) => {
      const { cluster } = this;
      const { clock, disk, wire, random, events } = ports;
      const host = address.replace(/:\d+$/, "");
      const id = `${host}:${port}`;
      const metadata = cluster.metadata(ports);
      const node = new BookieNode(
        {
          id,
          root: cluster.root,
          listen: id,
          journalDirectory: "journal",
          ledgerDirectory: "ledgers",
          journalName: "/journal",
          ledgerName: "/ledgers",
          extraDirectories: [],
          service: { endpoints: [{ id: "bookie", host, port, protocol: "bookie-rpc" }], properties: [] },
          readOnly: false,
          connectionsMax: 1_000,
          journal: nodeLimits,
          limits: defaultBookieLimits,
          collectInterval: 600 * second,
          checkpointInterval: 10 * second,
          repair: undefined,
        },
        { clock, disk, wire, random, metadata, events, capacity: () => diskCapacity },
        {
          failed: (error) => {
            throw error;
          },
          readOnly: () => undefined,
        },
      );
      return {
        start: (done) => cluster.whenFormatted(clock, () => node.start(done)),
        stop: (done) =>
          drain(clock, node.drainSteps(), 0, () => node.stop(() => metadata.close(() => done()))),
      };
    },
  };
}
