import { type GroupId, groupId } from "../../../core/base/brand.ts";
import type { Application } from "../../../core/commitlog/application.ts";
import { drain } from "../../../core/io/drain.ts";
import type { Address } from "../../../core/io/network.ts";
import { serverWritesOnly } from "../../../core/metadata/group-log.ts";
import { defaultMetadataLimits } from "../../../core/metadata/limits.ts";
import { MetadataService, type MetadataServiceOptions } from "../../../core/metadata/service.ts";
import type { MetadataState } from "../../../core/metadata/state.ts";
import type { NodeLimits } from "../../../core/node/config.ts";
import type { Group } from "../../../core/node/group.ts";
import { InProcessNetwork } from "../../../core/node/peers/in-process-network.ts";
import type { MachinePorts, NodeSpec, SimNode } from "../../engine/scenario.ts";
import { coreNode } from "../log/core-node.ts";

export const metadataGroup: GroupId = groupId("metadata");

/** The address that a server's clients connect to. */
export function clientAddress(address: Address): Address {
  return address.replace(/:\d+$/, ":2181");
}

interface MetadataProcess extends SimNode {
  readonly group: () => Group | undefined;
  stop(done: () => void, monitor?: { draining(): void; stopping(): void }): void;
}

/** One metadata server with the node of its group. `observe` wraps its state machine. */
export function metadataServer(
  spec: NodeSpec,
  ports: MachinePorts,
  observe: (state: MetadataState) => Application,
  options: Partial<MetadataServiceOptions> = {},
  nodeLimits?: NodeLimits,
): MetadataProcess {
  const { clock, random, wire } = ports;
  const network = new InProcessNetwork(spec.address, clock, ports.network);
  const group = (): Group | undefined => node.groups.get(metadataGroup);
  const all = [...spec.peers, ...(spec.observers ?? [])];
  let isStopping = false;
  let secrets = 0;
  const service: MetadataService = new MetadataService({
    self: spec.node,
    group: metadataGroup,
    peers: spec.peers,
    isStandalone: all.length === 1,
    own: group,
    announce: {
      own: {
        plain: clientAddress(spec.address),
        secure: "",
        line: { electionPort: 0, clientAddress: undefined },
      },
      network: () => node.channels.of(metadataGroup),
    },
    ports: { clock, network, random },
    listeners: [{ wires: wire, address: clientAddress(spec.address) }],
    secret: (bytes) => new Uint8Array(bytes).map(() => random.draw("metadata/secret", secrets++)),
    serverId: all.findIndex(({ node }) => node === spec.node) + 1,
    extendedTypes: false,
    superDigest: "",
    words: new Set(["srvr"]),
    about: new Map(),
    limits: defaultMetadataLimits,
    ...options,
  });
  const application = observe(service.state);
  const node = coreNode(
    { ...spec, allowsEvenSizes: true, writers: serverWritesOnly },
    { ...ports, network },
    () => application,
    nodeLimits,
  );
  return {
    group,
    start: (done) =>
      node.start((error) => {
        if (error === undefined) service.start(done);
        else done(error);
      }),
    stop: (done, monitor) => {
      if (isStopping) return;
      isStopping = true;
      const steps = service.drainSteps(node);
      const stopAccepting = (): void => {
        monitor?.draining();
        steps.stopAccepting?.();
      };
      drain(clock, { ...steps, stopAccepting }, 0, () => {
        monitor?.stopping();
        service.stop(() => node.stop(done));
      });
    },
    setReadOnly: (on) => node.setReadOnly(on),
  };
}
