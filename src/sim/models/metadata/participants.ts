import type { NodeId } from "../../../core/base/brand.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { AuthenticationPolicy } from "../../../core/metadata/authentication.ts";
import { nonceBytes } from "../../../core/metadata/digest-md5.ts";
import type { MetadataLimits } from "../../../core/metadata/limits.ts";
import type { MetadataLog } from "../../../core/metadata/server.ts";
import { Dice } from "../../engine/dice.ts";
import type { ClientHost, CreateNode } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { provableAgeMax } from "../../engine/wrong-clocks.ts";
import { simulatedLimits } from "../log/core-node.ts";
import type { ClientWorld } from "./clients/link.ts";
import { Participant, type Temperament } from "./clients/participant.ts";
import { MetadataProber } from "./clients/prober.ts";
import { StrayLogClient } from "./clients/stray-log-client.ts";
import { passwords, subjects, superDigest, superUsers } from "./model/acls.ts";
import { sessionName } from "./model/requests.ts";
import type { ClientProfile } from "./monitor/connection-monitor.ts";
import { MetadataHistory } from "./monitor/history.ts";
import { ProgressChecker } from "./monitor/progress-checker.ts";
import { type Cues, ServerMonitor } from "./monitor/server-monitor.ts";
import { serverVersion, statusWords } from "./monitor/status.ts";
import { failIn } from "./monitor/violations.ts";
import { RoleChanges } from "./role-changes.ts";
import { clientAddress, metadataGroup, metadataServer } from "./servers.ts";
import { drawLimits } from "./settings.ts";

const temperaments: readonly Temperament[] = [
  "busy",
  "idle",
  "reader",
  "busy",
  "idle",
  "busy",
  "idle",
  "idle",
];
const checkInterval: Micros = 250 * millisecond;
/** Each chunk of a snapshot is then a disk read of its own, and other events come between them. */
const snapshotReadBytes = 64;
/** Entries that earlier versions accepted from any log client. The last has an unknown version, and must be refused. */
const foreignEntries = [
  [1],
  [0x5a, 0x4b],
  [0x5a, 0x4b, 1, 1],
  [0x5a, 0x4b, 1, 99, ...new Uint8Array(16)],
  [0x5a, 0x4b, 2, 0],
];

interface SessionUser {
  readonly name: string;
  readonly hasEnded: boolean;
  start(): void;
  end(): void;
  expiryCheckIn?(span: Micros): void;
}

/** Takes the place of the clients that use the whole API, and of the limits that they are meant to reach. */
export interface MetadataWorkload {
  readonly limits: MetadataLimits;
  /** Overrides the tick in `limits`. */
  tickOf(serverId: number): Micros;
  /** The default number of clients. */
  readonly clients: number;
  /** Whether a healthy server must respond in bounded time. */
  readonly hasResponseLimits: boolean;
  createClient(shared: ClientWorld, host: ClientHost): SessionUser;
  /** Called for each server process. */
  injectFaults(log: MetadataLog, node: NodeId, clock: Clock): void;
  finish(): void;
}

/** Metadata servers under clients that use the whole ZooKeeper API. */
export const metadataClients: CreateService = (world) => monitoredServers(world);

/** Metadata servers and their clients. Every server is compared with one model. */
export function monitoredServers(world: ServiceWorld, workload?: MetadataWorkload): SimService {
  const dice = new Dice((key) => world.draw("metadata/settings", key));
  const limits = workload?.limits ?? drawLimits(dice);
  const limitsOf = (serverId: number): MetadataLimits => ({
    ...limits,
    tick: workload?.tickOf(serverId) ?? limits.tick,
  });
  const hasLargeZnodes = dice.oneIn(6) || world.hasLargeState;
  const disabledWord = dice.pick([...statusWords, "", "", "", ""]);
  const words = new Set(statusWords.filter((word) => word !== disabledWord));
  const serverWithoutTtl = dice.below(8);
  const serverWithoutProviders = dice.below(12);
  const required = dice.oneIn(3) ? ["sasl", "x509"] : [];
  const upgradeAt = dice.pick([0, 0, dice.below(10 * second)]);
  const fail = failIn(world);
  const now = (): Micros => world.now();
  const history = new MetadataHistory(
    fail,
    now,
    (count) => dice.below(count),
    (age) => provableAgeMax(world, age),
  );
  const { server: peers = [], observer: observers = [] } = world.machines;
  const machines = [...peers, ...observers];
  const servers = machines.map(({ address }) => clientAddress(address));
  const shared: ClientWorld = {
    servers,
    history,
    fail,
    now,
    requestBytesMax: limits.requestBytesMax,
    acked: 0,
    lastXid: 0,
  };

  const profiles = new Map<string, ClientProfile>();
  const client = (profile: Partial<ClientProfile>): ClientHost => {
    const host = world.client();
    profiles.set(world.world.network.hostOf(host.process), { ...administrator, ...profile });
    return host;
  };
  const length = world.clients || (workload?.clients ?? temperaments.length);
  const participants = Array.from({ length }, (_, at): SessionUser => {
    if (workload !== undefined) return workload.createClient(shared, client({ subject: subjects[0] }));
    const temperament = temperaments[at % temperaments.length] ?? "busy";
    const subject = at % 3 === 0 ? undefined : dice.pick(subjects);
    const host = client({ access: at === 7 ? "read" : at === 3 ? "append" : "admin", subject });
    const needsLogin = required.length > 0 && subject === undefined;
    return new Participant(shared, host, {
      temperament,
      hasLargeZnodes,
      tick: limits.tick,
      isIdle: world.isIdle,
      needsLogin,
    });
  });
  const prober = new MetadataProber(
    shared,
    client({ subject: subjects[0] }),
    client({ sendsOversized: true, subject: subjects[0] }),
  );
  const clients =
    workload === undefined
      ? [...participants, prober, new StrayLogClient(world.client(), peers, fail)]
      : participants;
  const crashes = new ServiceFault(world, "crashDuringRestore", () => isFinishing);
  const cues: Cues = {
    expiryCheckIn: (span) => {
      for (const one of participants) one.expiryCheckIn?.(span);
    },
    recovering: (serverId) => {
      if (workload === undefined) prober.askStatus(servers[serverId - 1] ?? "");
    },
    restoring: (node) => {
      if (!crashes.strikes()) return;
      world.at(world.now(), () => world.restart(node, dice.oneIn(2) ? "kill" : "power"));
    },
  };

  const monitors = new Map<string, ServerMonitor>();
  const progress = new ProgressChecker(world, monitors);
  const roleChanges = new RoleChanges(world, monitors);
  const createNode: CreateNode = (spec, ports) => {
    const { node } = spec;
    const serverId = machines.findIndex((peer) => peer.node === node) + 1;
    const hasTtl = serverId !== serverWithoutTtl;
    const profileOf = (host: string): ClientProfile => profiles.get(host) ?? administrator;
    const authentication: AuthenticationPolicy =
      serverId === serverWithoutProviders
        ? { schemes: [], passwords: new Map(), superUsers: [], required: [] }
        : { schemes: ["sasl", "x509"], passwords, superUsers, required };
    let draws = 0;
    const secret = (bytes: number): Uint8Array =>
      new Uint8Array(bytes).map(() => ports.random.draw("metadata/secret", draws++));
    let nonce: Uint8Array = new Uint8Array(nonceBytes);
    const monitor = new ServerMonitor({
      authentication,
      upgradeAt,
      drawNonce: () => {
        nonce = secret(nonceBytes);
        return nonce;
      },
      node,
      serverId,
      isStandalone: machines.length === 1,
      observers: new Set(observers.map((one) => one.node)),
      wasParticipant: (member) => roleChanges.wasParticipant(member),
      clock: ports.clock,
      limits: limitsOf(serverId),
      hasTtl,
      words,
      history,
      fail,
      now,
      profileOf,
      cues,
    });
    monitors.set(node, monitor);
    // Frequent snapshots of a large state would take most of a run's CPU time.
    const keepBytes =
      hasLargeZnodes && spec.keepBytes > 0 ? Math.max(spec.keepBytes, 192 * kibibyte) : spec.keepBytes;
    const server = metadataServer(
      { ...spec, keepBytes, ...roleChanges.configurationOf(node), groups: [metadataGroup] },
      { ...ports, wire: monitor.wrapWire(ports.wire) },
      (state) => monitor.wrapState(state),
      {
        limits: limitsOf(serverId),
        words,
        superDigest,
        authentication,
        secret: (bytes) => (bytes === nonceBytes ? nonce : secret(bytes)),
        events: ports.events,
        extendedTypes: hasTtl,
        about: new Map([["zookeeper.version", serverVersion]]),
        wrapLog: (log) => {
          workload?.injectFaults(log, node, ports.clock);
          return monitor.wrapLog(log);
        },
        wrapRoster: (roster) => monitor.observeRoster(roster),
        onRefused: ({ host }) => monitor.refusedAt.set(host, now()),
      },
      { ...simulatedLimits, snapshotReadBytes },
    );
    monitor.group = server.group;
    const appendForeign = (): void => {
      const bodies = [Uint8Array.from(dice.pick(foreignEntries))];
      if (isFinishing) return;
      if (server.group()?.leader === node)
        server.group()?.append({ session: 0, firstSequence: 0, bodies }, () => undefined);
      ports.clock.at(ports.clock.monotonic() + 2 * second, appendForeign);
    };
    appendForeign();
    return {
      ...server,
      stop: (done) => server.stop(done, monitor),
    };
  };

  let isFinishing = false;
  return {
    roles: {
      server: { createNode, groups: [metadataGroup] },
      observer: { createNode, observes: [metadataGroup] },
    },
    checkers: [progress],
    restWithin: 20 * second,
    get acked() {
      return shared.acked;
    },
    start: () => {
      for (const one of clients) one.start();
      repeat(world, () => progress.check({ hasResponseLimits: workload?.hasResponseLimits ?? true }));
    },
    finish: () => {
      isFinishing = true;
      workload?.finish();
      for (const one of clients) one.end();
    },
    waitingFor: () => {
      const active = participants.find(({ hasEnded }) => !hasEnded);
      if (active !== undefined) return `${active.name} has not closed its session`;
      const [session] = history.latest.sessions.keys();
      if (session !== undefined) return `${sessionName(session)} has not expired`;
      const outside = [...monitors.values()].find(({ isServing }) => !isServing);
      if (outside !== undefined) return `${outside.node} is not serving`;
      const behind = [...monitors.values()].find(({ state }) => state !== history.latest);
      if (behind !== undefined) return `${behind.node} has not applied entry ${history.latest.index}`;
      return roleChanges.advance();
    },
    checkEnd: () => {
      for (const monitor of monitors.values()) monitor.compare();
    },
  };
}

const administrator: ClientProfile = { access: "admin", sendsOversized: false };

function repeat(world: ServiceWorld, check: () => void): void {
  world.at(world.now() + checkInterval, () => {
    check();
    repeat(world, check);
  });
}
