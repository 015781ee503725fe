import { groupId, type NodeId } from "#core/base/brand";
import { type Micros, second } from "#core/base/units";
import type { Address } from "#core/io/network";
import { zookeeperProtocol } from "#core/metadata/codes";
import { defaultMetadataLimits } from "#core/metadata/limits";
import type { ConnectResponse } from "#core/metadata/records";
import { MetadataService } from "#core/metadata/service";
import type { MetadataState } from "#core/metadata/state";
import { Node } from "#core/node/node";
import { InProcessNetwork } from "#core/node/peers/in-process-network";
import type { Retention } from "#core/node/snapshot/retention";
import type { Cluster } from "#sim/models/log/cluster";
import { simulatedLimits } from "#sim/models/log/core-node";
import type { World } from "#sim/world/world";
import { clusterOf, seededWorld } from "../../../sim/support/unrestricted-cluster.ts";
import { TestClient } from "./test-client.ts";

const group = groupId("metadata");
const timeoutMs = 10_000;

/** The client address of a node's machine. */
function clientAddress(address: Address): Address {
  return address.replace(/:\d+$/, ":2181");
}

/** Three metadata servers on simulated machines. */
export class Ensemble {
  readonly cluster: Cluster;
  private readonly world: World;
  private readonly services = new Map<NodeId, MetadataService>();
  private readonly nodes = new Map<NodeId, Node>();
  private clients = 0;
  /** The log retention of servers that start from now on. By default they keep everything. */
  keeping: Retention | undefined;

  constructor(seed: number, nodes = 3, keeping?: Retention) {
    this.keeping = keeping;
    this.world = seededWorld(seed);
    this.cluster = clusterOf(this.world, group, nodes, (spec, ports) => this.create(spec, ports));
    for (const node of this.cluster.nodes) this.cluster.start(node);
  }

  private create(...[spec, ports]: Parameters<ConstructorParameters<typeof Cluster>[1]["createNode"]>) {
    const { clock, random } = ports;
    const network = new InProcessNetwork(spec.address, clock, ports.network);
    let secrets = 0;
    const service = new MetadataService({
      self: spec.node,
      group,
      peers: spec.peers,
      own: () => node.groups.get(group),
      ports: { clock, network, random },
      listeners: [{ wires: ports.wire, address: clientAddress(spec.address) }],
      secret: (bytes) => new Uint8Array(bytes).map(() => random.draw("metadata/secret", secrets++)),
      serverId: this.cluster.nodes.indexOf(spec.node) + 1,
      extendedTypes: false,
      superDigest: "",
      words: new Set(),
      about: new Map(),
      limits: defaultMetadataLimits,
    });
    const application = service.state;
    const kept = this.keeping === undefined ? {} : { keeping: this.keeping };
    const node = new Node(
      {
        self: spec.node,
        processId: 0,
        listen: spec.address,
        groups: [{ group, peers: spec.peers, directory: group, forceBootstrap: false, application, ...kept }],
        readOnly: false,
        limits: simulatedLimits,
      },
      { ...ports, network },
    );
    this.services.set(spec.node, service);
    this.nodes.set(spec.node, node);
    return {
      groups: node.groups,
      start: (done: (error: Error | undefined) => void) =>
        node.start((error) => {
          if (error !== undefined) done(error);
          else service.start((failed) => done(failed));
        }),
      stop: (done: () => void) => service.stop(() => node.stop(done)),
      setReadOnly: (readOnly: boolean) => node.setReadOnly(readOnly),
    };
  }

  run(seconds: number): void {
    this.world.scheduler.run(this.world.scheduler.now + seconds * second);
  }

  get leader(): NodeId {
    for (const [id, node] of this.nodes)
      if (this.cluster.isUp(id) && node.groups.get(group)?.leader === id) return id;
    throw new Error("nobody leads");
  }

  /** The simulated time. */
  get now(): Micros {
    return this.world.scheduler.now;
  }

  /** The applied states of the running servers. */
  states(): MetadataState[] {
    const up = this.cluster.nodes.filter((node) => this.cluster.hasStarted(node));
    return up.flatMap((node) => this.services.get(node)?.state ?? []);
  }

  /** A client of a server. It resumes the session of an earlier response, or opens a new one. */
  client(at: NodeId, session?: ConnectResponse): TestClient {
    const client = this.dial(at);
    client.greet(timeoutMs, session);
    this.run(2);
    return client;
  }

  /** A client that has sent nothing yet. */
  dial(at: NodeId): TestClient {
    const process = this.world.process(`client${this.clients++}`);
    this.world.begin(process);
    const machine = this.cluster.addresses.find(({ node }) => node === at);
    const frames: Uint8Array[] = [];
    const line = {
      frames,
      isOver: false,
      send: (frame: Uint8Array) => void wire.send(frame),
      reset: () => wire.close(),
    };
    const wire = this.world
      .wirePort(process)
      .connect(clientAddress(machine?.address ?? ""), zookeeperProtocol, {
        opened: () => undefined,
        frame: (frame) => void frames.push(frame.slice()),
        drained: () => undefined,
        closed: () => {
          line.isOver = true;
        },
      });
    return new TestClient(line);
  }

  filesOf(at: NodeId): string[] {
    return this.cluster.diskOf(at).tree.list(group).map(String);
  }

  data(at: NodeId, path: string): string {
    const data = this.services.get(at)?.state.tree.get(path)?.data;
    return data == null ? "" : String.fromCharCode(...data);
  }
}
