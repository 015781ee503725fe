import { runTask } from "../../core/base/task.ts";
import { kibibyte, second } from "../../core/base/units.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import { anyVersion } from "../../core/io/metadata.ts";
import type { Address } from "../../core/io/network.ts";
import { announce, encodeMember } from "../../core/stream/proxy-members.ts";
import type { StreamConfig, StreamPorts } from "../../core/stream/stream-ports.ts";
import { defaultStreamConfig } from "../../core/stream/stream-ports.ts";
import { StreamStore } from "../../core/stream/stream-store.ts";
import { WriteProxy } from "../../core/stream/write-proxy.ts";
import type { ClusterPorts, LedgerCluster } from "../ledger/ledger-cluster.ts";
import type { MachineAddress, MachinePorts, SimNode } from "../scenario.ts";
import type { Role } from "../service.ts";
import { acceptWrites, proxyProtocol } from "./proxy-wire.ts";

export const namespace = "/streams";
const port = 4181;

/** Segments of a few hundred records, so that streams roll. */
const config: StreamConfig = {
  ...defaultStreamConfig,
  segmentBytesMax: 4 * kibibyte,
  segmentSpan: 10 * second,
};

export interface StreamProcess extends StreamPorts {
  readonly metadata: Metadata;
}

export function streamPorts(cluster: LedgerCluster, ports: ClusterPorts): StreamProcess {
  const metadata = cluster.metadata(ports);
  const ledgers = cluster.ledgers(ports, metadata);
  return { clock: ports.clock, metadata, ledgers, store: new StreamStore(metadata, namespace) };
}

/** A proxy that stays registered while it runs, as in production. */
class ProxyMachine implements SimNode {
  private readonly cluster: LedgerCluster;
  private readonly ports: MachinePorts;
  private readonly self: Address;
  private readonly stream: StreamProcess;
  private readonly proxy: WriteProxy;
  private readonly member: Uint8Array;
  private path: string | undefined;
  private isStopping = false;

  constructor(cluster: LedgerCluster, { address }: MachineAddress, ports: MachinePorts) {
    const host = address.replace(/:\d+$/, "");
    const service = { host, port };
    this.cluster = cluster;
    this.ports = ports;
    this.self = `${host}:${port}`;
    this.stream = streamPorts(cluster, ports);
    this.member = encodeMember({ service, stats: service, shard: 1 });
    const { self, stream } = this;
    const { metadata } = stream;
    this.proxy = new WriteProxy({ ports: stream, metadata, namespace, config, self });
    metadata.onSession((state) => {
      if (state !== "expired") return;
      this.path = undefined;
      this.announce(() => undefined);
    });
  }

  start(done: (error?: Error) => void): void {
    this.cluster.whenFormatted(this.ports.clock, () => {
      const options = { address: this.self, protocol: proxyProtocol, connectionsMax: 100 };
      this.ports.wire.listen(
        options,
        (connection) => acceptWrites(this.proxy, connection),
        (error) => {
          if (error === undefined) this.announce(done);
          else done(error);
        },
      );
    });
  }

  private announce(done: () => void): void {
    if (this.isStopping || this.path !== undefined) return;
    runTask(announce(this.stream.metadata, namespace, this.member), (error, path) => {
      this.path = path;
      if (error === undefined) return done();
      const { clock } = this.ports;
      clock.at(clock.monotonic() + 1 * second, () => this.announce(done));
    });
  }

  stop(done: () => void): void {
    const { metadata } = this.stream;
    this.isStopping = true;
    const close = (): void => this.proxy.close(() => metadata.close(() => done()));
    if (this.path === undefined) close();
    else metadata.remove(this.path, anyVersion, close);
  }
}

/** Complete write proxies, which use a simulator-specific wire protocol. */
export function proxies(cluster: LedgerCluster): Role {
  return { createNode: (spec, ports) => new ProxyMachine(cluster, spec, ports) };
}
