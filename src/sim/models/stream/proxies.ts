import { runTask, type Task } from "../../../core/base/task.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import { anyVersion } from "../../../core/io/metadata.ts";
import type { Address } from "../../../core/io/network.ts";
import { NamespaceAges } from "../../../core/stream/namespace-ages.ts";
import { announce, encodeMember, identifyNamespace } from "../../../core/stream/proxy-members.ts";
import { ProxySession } from "../../../core/stream/proxy-session.ts";
import { RetentionSweep } from "../../../core/stream/retention-sweep.ts";
import { WriteProxy } from "../../../core/stream/write-proxy.ts";
import type { StartForeign } from "../../engine/reused-addresses.ts";
import type { MachineAddress, MachinePorts, SimNode } from "../../engine/scenario.ts";
import type { Role } from "../../engine/service.ts";
import type { LedgerCluster } from "../ledger/ledger-cluster.ts";
import { ProxyMonitor } from "./proxy-monitor.ts";
import { acceptWrites, proxyProtocol } from "./proxy-wire.ts";
import { StreamProcess, type StreamRun } from "./stream-process.ts";
import { namespace } from "./stream-settings.ts";

const port = 4181;

type CalmSince = (proxy: string) => Micros;

/** A proxy that stays registered while it runs, as in production. */
class ProxyMachine implements SimNode {
  readonly monitor: ProxyMonitor;
  private readonly cluster: LedgerCluster;
  private readonly ports: MachinePorts;
  private readonly self: Address;
  private readonly stream: StreamProcess;
  private readonly proxy: WriteProxy;
  private readonly sweep: RetentionSweep;
  private ages: NamespaceAges | undefined;
  private readonly member: Uint8Array;
  private namespaceId: string | undefined;
  private path: string | undefined;
  private isStopping = false;

  constructor(run: StreamRun, { address }: MachineAddress, ports: MachinePorts, calmSince: CalmSince) {
    const host = address.replace(/:\d+$/, "");
    const service = { host, port };
    this.cluster = run.cluster;
    this.ports = ports;
    this.self = `${host}:${port}`;
    this.stream = new StreamProcess(run, ports);
    this.member = encodeMember({ service, stats: service, shard: 1 });
    const { self, stream } = this;
    const { metadata } = stream;
    const { config, proxy: limits } = run.settings;
    const onTakeover = (name: string, owner: string): void => {
      // The owner's writes may fail from now on, before this proxy has opened the stream.
      const model = run.models.streams.get(name);
      if (model !== undefined) model.lastWriter = stream.name;
      run.onDeposed?.(name, owner);
    };
    this.proxy = new WriteProxy({ ports: stream, metadata, config, limits, self, onTakeover });
    this.monitor = new ProxyMonitor(stream, self, this.proxy, calmSince);
    this.sweep = new RetentionSweep({
      proxy: { recover: (name) => this.monitor.recovering(name, this.proxy.recover(name)) },
      ports: stream,
      config,
      interval: run.settings.sweepInterval,
    });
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
        (connection) => acceptWrites(new ProxySession(this.proxy), this.namespaceId, connection),
        (error) => {
          if (error === undefined) this.announce(done);
          else done(error);
        },
      );
    });
  }

  private announce(done: () => void): void {
    if (this.isStopping || this.path !== undefined) return;
    runTask(this.register(), (error, path) => {
      this.path = path;
      const { stream, self } = this;
      if (error === undefined && !this.isStopping)
        this.ages ??= new NamespaceAges({
          ports: stream,
          metadata: stream.metadata,
          namespace,
          self,
          intervalMin: second / 2,
        });
      if (error === undefined) return done();
      const { clock } = this.ports;
      clock.at(clock.monotonic() + 1 * second, () => this.announce(done));
    });
  }

  private *register(): Task<string> {
    const { metadata } = this.stream;
    this.namespaceId = yield* identifyNamespace(metadata, namespace);
    return yield* announce(metadata, namespace, this.member);
  }

  stop(done: () => void): void {
    const { metadata } = this.stream;
    this.isStopping = true;
    this.ages?.stop();
    this.sweep.stop();
    this.monitor.stopping();
    const closed = (): void => {
      this.monitor.closed();
      metadata.close(() => done());
    };
    const close = (): void => this.proxy.close(() => this.ports.clock.soon(closed));
    if (this.path === undefined) close();
    else metadata.remove(this.path, anyVersion, close);
  }
}

/** A proxy of another namespace. `right-server`: it is never asked to write a record. */
function foreignProxy({ world }: StreamRun): StartForeign {
  const receive: ProxySession["receive"] = ({ stream }) =>
    world.fail({
      checker: "right-server",
      kind: "safety",
      message: `a proxy of another namespace accepts a record of stream ${stream}`,
      explanation: "",
      about: [`stream ${stream}`],
    });
  return ({ wire }, ip) =>
    wire.listen(
      { address: `${ip}:${port}`, protocol: proxyProtocol, connectionsMax: 100 },
      (connection) => acceptWrites({ receive }, "another namespace", connection),
      (error) => {
        if (error !== undefined) throw error;
      },
    );
}

/** Complete write proxies, which use a simulator-specific wire protocol. */
export function proxies(run: StreamRun, calmSince: CalmSince): Role {
  const monitors = new Map<string, ProxyMonitor>();
  run.models.onLocks = (stream) => {
    for (const monitor of monitors.values()) monitor.locksChanged(stream);
  };
  return {
    createNode: (spec, ports) => {
      const machine = new ProxyMachine(run, spec, ports, calmSince);
      monitors.set(spec.node, machine.monitor);
      return machine;
    },
    startForeign: foreignProxy(run),
    waitingFor: () => [...monitors.values()].map((one) => one.waitingFor).find((one) => one !== undefined),
  };
}
