import { groupId } from "../../core/base/brand.ts";
import type { Address } from "../../core/io/network.ts";
import { defaultMetadataLimits } from "../../core/metadata/limits.ts";
import { MetadataService } from "../../core/metadata/service.ts";
import { InProcessNetwork } from "../../core/node/peers/in-process-network.ts";
import { coreNode } from "../log/core-node.ts";
import type { CreateNode } from "../scenario.ts";
import type { Role } from "../service.ts";

const group = groupId("metadata");

/** The address that a server's clients connect to. */
export function clientAddress(address: Address): Address {
  return address.replace(/:\d+$/, ":2181");
}

const createNode: CreateNode = (spec, ports) => {
  const { clock, random, wire } = ports;
  const network = new InProcessNetwork(spec.address, clock, ports.network);
  let secrets = 0;
  const service = new MetadataService({
    self: spec.node,
    group,
    peers: spec.peers,
    own: () => node.groups.get(group),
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
  const node = coreNode(spec, { ...ports, network }, () => service.state);
  return {
    start: (done) =>
      node.start((error) => {
        if (error === undefined) service.start(done);
        else done(error);
      }),
    stop: (done) => service.stop(() => node.stop(done)),
    setReadOnly: (on) => node.setReadOnly(on),
  };
};

/** Metadata servers, each with the node of their group, as they run in production. */
export const metadataServers: Role = { createNode, groups: [group] };
