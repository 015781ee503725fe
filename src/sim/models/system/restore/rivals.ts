import { groupId, type NodeId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { type Done, runSteps, runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { pause } from "../../../../core/io/pause.ts";
import type { PeerAddress } from "../../../../core/node/config.ts";
import type { Group } from "../../../../core/node/group.ts";
import type { Node } from "../../../../core/node/node.ts";
import { memberReport, type Probed, RivalGuard } from "../../../../core/restore/rival-guard.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { MachineAddress, MachinePorts, NodeSpec, SimNode } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { coreNode } from "../../log/core-node.ts";
import { startAppender } from "./appenders.ts";
import { portsBelow, restoreDirectory, restoredClusterOf } from "./restore-directory.ts";

const group = groupId("restored");
const probeTimeout: Micros = 2 * second;

/** The directory with which a machine starts its server. With `none` it refuses connections. */
type Directory = "former" | "restored" | "empty" | "emptied" | "none";

/**
 * An operator restores the first member, and makes mistakes with the others: some keep running, and some return with
 * their former directories. The operator also runs `log readonly off`. In the end, all directories of the former cluster are emptied.
 */
class Rivals implements SimService {
  readonly roles = {
    member: { createNode: (spec: NodeSpec, ports: MachinePorts) => this.createNode(spec, ports) },
  };
  readonly restWithin = 20 * second;
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly directories = new Map<NodeId, Directory>();
  private readonly running = new Map<NodeId, Group>();
  /** The last index of the backup, until it is restored. */
  private backupEnd: number | undefined;
  private restoredServesSince: Micros | undefined;
  private finishedAt: Micros | undefined;
  private hasServedAtEnd = false;

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  private get members(): readonly MachineAddress[] {
    return this.world.machines["member"] ?? [];
  }

  start(): void {
    runSteps(this.operate());
  }

  private *operate(): Task<void> {
    const { world } = this;
    const dice = worldDice(world, "operator");
    const sleep = (span: Micros): Task<void> =>
      wait((done) => world.at(world.now() + span, () => done(undefined, undefined)));
    const [first, ...others] = this.members.map(({ node }) => node) as [NodeId, ...NodeId[]];
    const storedIndex = (): number => {
      const { appliedIndex = -1, durableIndex = -1 } = this.running.get(first)?.status() ?? {};
      return Math.min(appliedIndex, durableIndex);
    };
    while (storedIndex() < 0) yield* sleep(100 * millisecond);
    this.startAppenders(this.running.get(first)?.cluster ?? "", (sentAt) => this.checkFormer(sentAt));
    this.startAppenders(restoredClusterOf(1), () => {
      this.restoredServesSince ??= world.now();
    });
    yield* sleep(second + dice.below(second));
    if (this.finishedAt !== undefined) return;
    this.backupEnd = storedIndex();
    const keepsRunning = dice.pick([1, 3, 3, 10]);
    for (const node of others.filter(() => !dice.oneIn(keepsRunning))) {
      this.use(node, "none");
      const directory = dice.oneIn(4) ? "empty" : "former";
      world.at(world.now() + dice.below(dice.oneIn(3) ? 300 * millisecond : 4 * second), () => {
        if (this.finishedAt === undefined) this.use(node, directory);
      });
    }
    this.use(first, "restored");
  }

  /** The operator sees a read-only leader, and tries to make it writable. */
  private *overrule(own: Group, { clock }: MachinePorts): Task<void> {
    while (this.finishedAt === undefined) {
      yield* pause(clock, 300 * millisecond);
      own.setReadOnly(false, () => undefined);
    }
  }

  private startAppenders(cluster: string, acknowledged: (sentAt: Micros) => void): void {
    // A client gives up at the first node of another cluster, so each knows one address.
    for (const member of this.members)
      startAppender(this.world, {
        group,
        peers: [member],
        cluster,
        isOver: () => this.hasServedAtEnd,
        acknowledged: (_, sentAt) => {
          this.acked += 1;
          this.hasServedAtEnd ||= sentAt > (this.finishedAt ?? Number.POSITIVE_INFINITY);
          acknowledged(sentAt);
        },
      });
  }

  private checkFormer(sentAt: Micros): void {
    if (sentAt <= (this.restoredServesSince ?? Number.POSITIVE_INFINITY)) return;
    this.world.fail({
      checker: "restore-splits-no-group",
      kind: "safety",
      message:
        "the former cluster acknowledges an append that was sent after the restored one had acknowledged one",
      explanation: "Two clusters serve one group, and the writes to one of them will be discarded.",
    });
  }

  private use(node: NodeId, directory: Directory): void {
    this.directories.set(node, directory);
    this.world.restart(node);
  }

  /** The operator keeps the restored cluster, and starts all other members with empty directories. */
  finish(): void {
    const { world } = this;
    this.finishedAt = world.now();
    const [first, ...others] = this.members.map(({ node }) => node) as [NodeId, ...NodeId[]];
    if (!this.directories.has(first)) return;
    world.at(world.now(), () => {
      for (const node of others)
        if (this.running.get(node)?.cluster !== restoredClusterOf(1)) this.use(node, "emptied");
      if (this.directories.get(first) === "none") this.use(first, "restored");
    });
  }

  waitingFor(): string | undefined {
    if (this.hasServedAtEnd) return undefined;
    const states = [...this.running].map(([node, own]) => {
      const { standing, role, voters, intake } = own.status();
      return `${node} (${this.directories.get(node) ?? "former"}) is ${standing}, ${role}, ${intake}, with the voters ${voters.join(" ")}`;
    });
    return `the group accepts no append: ${states.join("; ")}`;
  }

  private createNode(spec: NodeSpec, ports: MachinePorts): SimNode {
    const directory = this.directories.get(spec.node) ?? "former";
    const configured = { ...spec, groups: [group], peers: this.members, keepBytes: 0, report: undefined };
    const node = coreNode(configured, portsBelow(ports, directory));
    this.running.delete(spec.node);
    return {
      start: (done) => {
        if (directory === "none") return ports.clock.soon(done);
        runTask(this.startServer(node, directory, ports), (error) => {
          if (!(error instanceof LogError && error.code === "wrong-directory")) return done(error);
          done();
          const isFinished = this.finishedAt !== undefined;
          this.world.at(this.world.now(), () => this.use(spec.node, isFinished ? directory : "none"));
        });
      },
      stop: (done) => node.stop(done),
    };
  }

  private *startServer(node: Node, directory: Directory, ports: MachinePorts): Task<void> {
    const { self } = node.config;
    if (directory === "restored" && this.backupEnd !== undefined) {
      const learners = this.members.map((member) => member.node).filter((other) => other !== self);
      const source = { directory: "former", last: this.backupEnd };
      const restore = { service: "log", atMs: 0 } as const;
      yield* restoreDirectory(
        ports.disk,
        source,
        { group, node: self, learners, directory, attempt: 1 },
        restore,
      );
      this.backupEnd = undefined;
    }
    yield* wait<void>((done) => node.start((error) => done(error, undefined)));
    const own = node.groups.get(group) as Group;
    this.running.set(self, own);
    if (directory === "restored") runSteps(this.overrule(own, ports));
    const probe = (peer: PeerAddress, done: Done<Probed>): void =>
      runTask(this.probe(peer, ports), (error, probed) => done(error, probed as Probed));
    yield* new RivalGuard({ clock: ports.clock, group: own, probe, report: () => undefined }).start();
  }

  /** Reports are served over gRPC, which is not simulated. A connection decides whether the peer responds. */
  private *probe({ node, address }: PeerAddress, { clock, network }: MachinePorts): Task<Probed> {
    const outcome = yield* wait<string>((done) => {
      const finish = (how: string): void => {
        timer.cancel();
        connection.close();
        done(undefined, how);
      };
      const timer = clock.at(clock.monotonic() + probeTimeout, () => finish("timeout"));
      const ignore = (): void => undefined;
      const events = { opened: () => finish("opened"), closed: finish, frame: ignore, drained: ignore };
      const connection = network.connect(address, "client", events);
    });
    const other = this.running.get(node);
    const probed = outcome === "opened" && other !== undefined ? memberReport(other) : "silent";
    yield* pause(clock, millisecond);
    return outcome === "refused" ? "absent" : probed;
  }
}

export const rivals: CreateService = (world) => new Rivals(world);
