import { groupId } from "../../../core/base/brand.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { defaultOperationSettings } from "../../../core/broker/operation-settings.ts";
import { remotingProtocol } from "../../../core/broker/protocol/remoting.ts";
import type { BrokerGroup } from "../../../core/broker/raft-log.ts";
import { BrokerService } from "../../../core/broker/service.ts";
import { drain } from "../../../core/io/drain.ts";
import type { Address, Listener } from "../../../core/io/network.ts";
import { NameServer } from "../../../core/name-server/name-server.ts";
import type { Group } from "../../../core/node/group.ts";
import { InProcessNetwork } from "../../../core/node/peers/in-process-network.ts";
import { keptBacklogFormatVersion } from "../../../core/storage/format/format.ts";
import { worldDice } from "../../engine/dice.ts";
import { observe } from "../../engine/hook.ts";
import type { Role, ServiceWorld } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import type { GroupService } from "../log/cluster.ts";
import { coreNode, simulatedLimits, simulatedRetention } from "../log/core-node.ts";
import { accessControl } from "./accounts.ts";
import { groupName } from "./describe.ts";
import type { IndexAccidents } from "./index-accidents.ts";
import type { ImportedLog } from "./legacy/import.ts";
import { levelMs } from "./model/delays.ts";
import { NameServerModel } from "./model/name-server.ts";
import { BrokerMonitor } from "./monitor/broker-monitor.ts";
import type { ForwardingModel } from "./monitor/forwarding.ts";
import { MonitoredLink } from "./monitor/link.ts";
import { NameServerMonitor } from "./monitor/name-server-monitor.ts";
import { clusterName } from "./monitor/registrations.ts";
import type { History } from "./monitor/replica.ts";
import { failureReporter } from "./monitor/violations.ts";
import { fastClock, type Setup } from "./setup.ts";

const group = groupId(groupName);
const connectionsMax = 1_000;
const retentionInterval = 100 * millisecond;

/** The address of another service on a node's machine. */
export const servicePort = (address: Address, port: number): Address => address.replace(/:\d+$/, `:${port}`);
export const brokerPort = 30_911;
export const namePort = 9_876;

export interface BrokerRun {
  readonly world: ServiceWorld;
  readonly setup: Setup;
  readonly history: History;
  readonly imported: ImportedLog | undefined;
  readonly forwarding: ForwardingModel;
  readonly accidents: IndexAccidents;
  /** Whether the faults have ended. */
  isFinished(): boolean;
  /** The monitor of each machine's latest process. */
  readonly brokers: Map<string, BrokerMonitor>;
  readonly groups: Map<string, Group | undefined>;
  readonly nameServers: Map<string, NameServerMonitor>;
}

/** Brokers, each with the node of their group, as they run in production. A monitor wraps their ports. */
export function brokerRole({
  world,
  setup,
  history,
  imported,
  accidents,
  forwarding,
  brokers,
  groups,
  isFinished,
}: BrokerRun): Role {
  const dice = worldDice(world, "ports");
  const fullBuffers = new ServiceFault(world, "brokerBufferFull");
  const resets = new ServiceFault(world, "brokerReset");
  const readErrors = new ServiceFault(world, "brokerReadError");
  const { diskLimitAt = Number.POSITIVE_INFINITY } = setup;
  const isOverDiskLimit = (): boolean => world.now() >= diskLimitAt && world.now() < diskLimitAt + second;
  const machines = ["broker", "spare"].flatMap((kind) => world.machines[kind] ?? []);
  return {
    groups: [group],
    ...(setup.nodeLimits && { limits: setup.nodeLimits }),
    createNode: (spec, ports) => {
      const last = brokers.get(spec.node)?.replica;
      accidents.beforeStart(spec.node, last);
      const fast = fastClock(ports.clock, setup.speed, world);
      // A transaction that began during a long jump is due only during another, so those outlast the faults.
      const isJumping = (): boolean => !isFinished() || setup.clockError > 3 * second * setup.speed;
      const isClockWrong = (): boolean => isJumping() && world.now() % (3 * second) >= 2.75 * second;
      const clock = { ...fast, wall: () => fast.wall() + (isClockWrong() ? setup.clockError : 0) };
      const shared = {
        address: servicePort(spec.address, brokerPort),
        delayMsMax: setup.delayMsMax,
        messaging: setup.messaging,
        releaseBytesMax: simulatedLimits.batchBytesMax,
        // Each broker has another limit, which must not make their states differ.
        unacknowledgedMax:
          setup.capacity.inFlightMax + 2 * machines.findIndex(({ node }) => node === spec.node),
      };
      const old = imported?.logOn(clock, (): number => service.state.expired);
      const monitor = new BrokerMonitor({
        ...shared,
        history,
        forwarding,
        fail: failureReporter(world, spec.node),
        node: spec.node,
        followerId: 1 + machines.findIndex(({ node }) => node === spec.node),
        clock: ports.clock,
        brokerClock: clock,
        speed: setup.speed,
        group: () => node.groups.get(group),
        legacyStart: () => old?.retainedFrom(0) ?? 0,
        mayUpgrade: (format) => format < keptBacklogFormatVersion || world.now() >= setup.keepsBacklogsFrom,
        expiresUnfinished: setup.expiresUnfinished,
        isRetentionUnmonitored: setup.isRetentionUnmonitored === true,
        isOverDiskLimit,
        isBufferFull: () => fullBuffers.strikes(),
        isResetting: () => resets.strikes(),
        isReadFailing: (isDelayed) => readErrors.strikes(isDelayed ? (isClockWrong() ? 50 : 15) : 1),
      });
      const service: BrokerService = new BrokerService({
        ...shared,
        self: spec.node,
        cluster: clusterName,
        name: groupName,
        nameServices: (world.machines["names"] ?? []).map(({ address }) => servicePort(address, namePort)),
        group: (): BrokerGroup | undefined => {
          const raft = node.groups.get(group);
          return raft && monitor.log.wrap(raft);
        },
        old: old && monitor.log.wrapLegacy(old),
        clock,
        wires: monitor.wrap(ports.wire),
        events: ports.events,
        members: () => forwarding.watchLinks(node.channels.of(group)),
        tapForwarded: (accept) => (wire) => monitor.link(wire, accept, true),
        capacity:
          spec.varyLimits?.(setup.capacity, ["indexCachePages", "indexFlushBytes", "chunkMessages"]) ??
          setup.capacity,
        access: setup.hasAcl ? accessControl(setup.areAdminsUnrestricted) : undefined,
        consumerSettings: {
          createsGroups: setup.createsGroups,
          unacknowledgedMax: shared.unacknowledgedMax,
          importedGroups: imported?.groups,
          delayLevelsMs: setup.delayLevels.split(" ").map((_, at) => levelMs(at + 1, setup.delayLevels)),
        },
        operation: { ...defaultOperationSettings, expiresUnfinished: setup.expiresUnfinished },
        diskShortage: () => (isOverDiskLimit() ? "it exceeds its limit" : undefined),
        warn: () => undefined,
        connectionsMax,
        about: () => ({ messages: String(service.broker.messages), rate: service.broker.rates.taken }),
      });
      observe(service.state.index, "warn", () => accidents.reported(spec.node));
      service.state.imported = imported && (() => imported.snapshot);
      const replica = monitor.attach(service);
      const checkIndexFiles = accidents.watch(spec.node, history.base, replica);
      const network = new InProcessNetwork(spec.address, ports.clock, ports.network);
      const { retentionTime } = setup;
      const retention = retentionTime && {
        get ageMax() {
          return retentionTime(!isFinished());
        },
        interval: retentionInterval,
        ...(spec.keepBytes > 0 && simulatedRetention(spec.keepBytes)),
      };
      const node = coreNode(
        { ...spec, ...(retention && { retention }) },
        { ...ports, network },
        () => replica,
        setup.nodeLimits,
      );
      groups.set(spec.node, node.groups.get(group));
      let isDraining = false;
      const reports: GroupService = {
        group: () => node.groups.get(group),
        isIndexed: () => service.broker.rebuilder.gaps.length === 0,
      };
      return {
        ...reports,
        start: (done) =>
          node.start((error) => {
            if (error !== undefined) return done(error);
            brokers.set(spec.node, monitor);
            accidents.checkRecovered(spec.node, service, last);
            checkIndexFiles();
            replica.isRunning = true;
            // A crash may have come between receiving a snapshot and restoring it.
            if (service.broker.rebuilder.gaps.some(({ to }) => to >= history.base))
              accidents.excuse(spec.node);
            monitor.start();
            service.start(done);
          }),
        stop: (done) => {
          if (isDraining) return;
          isDraining = true;
          const close = (): void => {
            monitor.stop();
            service.stop();
            node.stop(done);
          };
          const time = setup.drainTime ?? dice.pick([undefined, undefined, 0, second / 2]);
          if (time === undefined || service.registrations.length === 0) close();
          else drain(ports.clock, service.drain, time, close);
        },
        setReadOnly: (on) => node.setReadOnly(on),
      };
    },
  };
}

/** Name servers, without key-value pairs. */
export function nameServerRole({ world, setup, nameServers }: BrokerRun): Role {
  return {
    createNode: ({ node, address }, { clock, wire, events }) => {
      let listener: Listener | undefined;
      return {
        start: (done) => {
          const fast = fastClock(clock, setup.speed, world);
          const service = new NameServer({ clock: fast, events });
          const monitor = new NameServerMonitor(
            service,
            new NameServerModel(fast),
            clock,
            failureReporter(world, node),
          );
          nameServers.set(node, monitor);
          listener = wire.listen(
            { address: servicePort(address, namePort), protocol: remotingProtocol, connectionsMax },
            (connection) => new MonitoredLink(monitor, connection, (tapped) => service.accept(tapped)).events,
            done,
          );
        },
        stop: (done) => {
          listener?.close();
          clock.soon(done);
        },
      };
    },
  };
}
