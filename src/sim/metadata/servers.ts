import type { GroupId } from "../../core/base/brand.ts";
import { groupId } from "../../core/base/brand.ts";
import type { Application } from "../../core/commitlog/application.ts";
import type { Address } from "../../core/io/network.ts";
import { defaultMetadataLimits } from "../../core/metadata/limits.ts";
import { MetadataService } from "../../core/metadata/service.ts";
import type { MetadataState } from "../../core/metadata/state.ts";
import { InProcessNetwork } from "../../core/node/peers/in-process-network.ts";
import { coreNode } from "../log/core-node.ts";
import type { CreateNode } from "../scenario.ts";
import type { Role } from "../service.ts";
import type { Replicas } from "./replicas.ts";
import type { Sessions } from "./sessions.ts";

export const metadataGroup: GroupId = groupId("metadata");

/** The address that a server's clients connect to. */
export function clientAddress(address: Address): Address {
  return address.replace(/:\d+$/, ":2181");
}

/** The same state machine, which also reports each session that an entry ends. */
function observed(state: MetadataState, sessions: Sessions): Application {
  return {
    apply: (command) => {
      const before = [...state.sessions.keys()];
      const outcome = state.apply(command);
      for (const session of before) if (!state.sessions.has(session)) sessions.ended(session);
      return outcome;
    },
    whyNotAppendable: (body) => state.whyNotAppendable(body),
    snapshot: () => state.snapshot(),
    restore: (chunks) => state.restore(chunks),
  };
}

/** One metadata server with the node of its group. `observe` wraps its state machine. */
export function metadataServer(
  spec: Parameters<CreateNode>[0],
  ports: Parameters<CreateNode>[1],
  observe: (state: MetadataState) => Application,
): ReturnType<CreateNode> {
  const { clock, random, wire } = ports;
  const network = new InProcessNetwork(spec.address, clock, ports.network);
  let secrets = 0;
  const service = new MetadataService({
    self: spec.node,
    group: metadataGroup,
    peers: spec.peers,
    own: () => node.groups.get(metadataGroup),
    ports: { clock, network, random },
    listeners: [{ wires: wire, address: clientAddress(spec.address) }],
    secret: (bytes) => new Uint8Array(bytes).map(() => random.draw("metadata/secret", secrets++)),
    serverId: spec.peers.findIndex(({ node }) => node === spec.node) + 1,
    extendedTypes: false,
    superDigest: "",
    words: new Set(),
    about: new Map(),
    limits: defaultMetadataLimits,
  });
  const application = observe(service.state);
  const node = coreNode(spec, { ...ports, network }, () => application);
  return {
    start: (done) =>
      node.start((error) => {
        if (error === undefined) service.start(done);
        else done(error);
      }),
    stop: (done) => service.stop(() => node.stop(done)),
    setReadOnly: (on) => node.setReadOnly(on),
  };
}

/** Metadata servers, each with the node of their group, as they run in production. */
export function metadataServers(sessions: Sessions, replicas: Replicas): Role {
  return {
    createNode: (spec, ports) =>
      metadataServer(spec, ports, (state) => {
        replicas.started(spec.node, state);
        return observed(state, sessions);
      }),
    groups: [metadataGroup],
    waitingFor: () => replicas.waitingFor(),
    checkEnd: () => replicas.checkEnd(),
  };
}
