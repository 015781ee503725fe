import { groupId, type NodeId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { type Done, runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { type AppendResult, Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { pause } from "../../../../core/io/pause.ts";
import type { Node } from "../../../../core/node/node.ts";
import { worldDice } from "../../../engine/dice.ts";
import type {
  ClientHost,
  MachineAddress,
  MachinePorts,
  NodeSpec,
  SimNode,
} from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { coreNode } from "../../log/core-node.ts";
import { LogMap, recordsOf } from "../../log/log-map.ts";

const group = groupId("lossy");
const options = { timeout: 2 * second };
const retryDelay: Micros = 200 * millisecond;

/**
 * The first retained entries are corrupted on every member, or a copy of some survives: on a member that is down for a
 * while, or on all. An operator keeps asking the group to accept the loss, without `force`.
 */
class AcceptedLosses implements SimService {
  readonly roles = {
    member: { createNode: (spec: NodeSpec, ports: MachinePorts) => this.createNode(spec, ports) },
  };
  readonly restWithin = 40 * second;
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly nodes = new Map<NodeId, Node>();
  private keptDown: NodeId | undefined;
  private step: string | undefined = "the log is not written";
  private isFinished = false;

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  private get members(): readonly MachineAddress[] {
    return this.world.machines["member"] ?? [];
  }

  start(): void {
    const host = this.world.client();
    const config = clientConfig({ group, peers: this.members, name: host.name });
    runSteps(this.operate(host, new Client(config, host, { drained: () => undefined })));
  }

  private *operate({ clock }: ClientHost, client: Client): Task<void> {
    const { world, members } = this;
    const dice = worldDice(world, "operator");
    function* untilDone<T>(call: (done: Done<T>) => unknown): Task<T> {
      for (; ; yield* pause(clock, retryDelay)) {
        const result = yield* attempt(call);
        if (!(result instanceof LogError)) return result;
      }
    }
    const bodies = Array.from({ length: 12 }, (_, n) => utf8(`entry ${n}`));
    const append = (): Task<AppendResult> => untilDone((done) => client.append(bodies, options, done));
    const trim = (before: number): Task<number> => untilDone((done) => client.trim(before, options, done));
    yield* append();
    let first = 0;
    while (first === 0) first = yield* trim(1_000_000);
    const { indexes } = yield* append();
    this.acked = indexes.length;
    // No snapshot precedes this index, so the trim takes one and deletes nothing.
    first = yield* trim(first + 1);
    yield* append();
    this.step = "the members have no snapshot after the entries";
    const last = indexes[dice.between(1, indexes.length - 1)] as number;
    while (!members.every(({ node }) => this.hasSnapshotAfter(node, last))) yield* pause(clock, retryDelay);

    const survivor = dice.pick(["none", "none", "member", "member", "entry"] as const);
    const spared = survivor === "member" ? dice.pick(members).node : undefined;
    const from = survivor === "entry" ? (indexes[0] as number) + 1 : first;
    world.at(world.now(), () => {
      this.keptDown = spared;
      for (const { node } of members) {
        if (node !== spared) this.corrupt(node, from, last);
        world.restart(node);
      }
    });
    this.step = `the loss of the entries up to ${last} is not accepted`;
    const returnsAt = world.now() + dice.between(2 * second, 6 * second);
    if (spared !== undefined)
      world.at(returnsAt, () => {
        this.keptDown = undefined;
        world.restart(spared);
      });
    while (survivor === "none" || !this.isFinished || world.now() < returnsAt) {
      yield* pause(clock, retryDelay);
      const start = yield* attempt<number>((done) => client.acceptLoss(last, false, options, done));
      if (start instanceof LogError) continue;
      if (survivor !== "none" || start !== last + 1)
        this.fail(
          `the log begins at ${start}, but ${survivor === "none" ? `${last} is the last lost entry` : `a copy of entry ${indexes[0]} has survived`}`,
        );
      break;
    }
    const isReadable = (index: number): boolean => index > last || index < from || survivor === "member";
    for (const index of indexes.filter(isReadable)) {
      this.step = `entry ${index} cannot be read`;
      yield* untilDone<unknown>((done) => client.get(index, options, done));
    }
    this.step = undefined;
    client.close(() => undefined);
  }

  private hasSnapshotAfter(node: NodeId, index: number): boolean {
    const own = this.nodes.get(node)?.groups.get(group);
    return (own?.history?.startingPoints.at(-1) ?? -1) > index;
  }

  private corrupt(node: NodeId, first: number, last: number): void {
    for (const frame of LogMap.of(this.world.diskOf(node).tree, group)?.frames ?? [])
      for (const { index, to } of recordsOf(frame))
        if (first <= index && index <= last) frame.file.flip(8 * (to - 1));
  }

  private fail(message: string): void {
    const explanation = "Without `force`, `accept-loss` deletes only entries that no member has.";
    this.world.fail({ checker: "accepts-only-lost-entries", kind: "safety", message, explanation });
  }

  /** It has no trace, because the log's checkers allow no loss. */
  private createNode(spec: NodeSpec, ports: MachinePorts): SimNode {
    if (spec.node === this.keptDown)
      return { start: (done) => ports.clock.soon(done), stop: (done) => ports.clock.soon(done) };
    const configured = { ...spec, groups: [group], peers: this.members, keepBytes: 0, report: undefined };
    const node = coreNode(configured, { ...ports, trace: { detailed: false, emit: () => undefined } });
    this.nodes.set(spec.node, node);
    return node;
  }

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    return this.step;
  }
}

function* attempt<T>(call: (done: Done<T>) => unknown): Task<T | LogError> {
  try {
    return yield* wait<T>((done) => void call(done));
  } catch (error) {
    if (error instanceof LogError) return error;
    throw error;
  }
}

export const acceptedLosses: CreateService = (world) => new AcceptedLosses(world);
