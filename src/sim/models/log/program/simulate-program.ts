import { type GroupId, groupId, type NodeId } from "../../../../core/base/brand.ts";
import { sameBytes } from "../../../../core/base/bytes.ts";
import type { LogError } from "../../../../core/base/errors.ts";
import { kibibyte, millisecond, second } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { type Application, noOutcome } from "../../../../core/commitlog/application.ts";
import type { Random } from "../../../../core/io/random.ts";
import { type CommandOf, decodeOutcome, encodeCommand } from "../../../../core/program/codec.ts";
import { Refusal } from "../../../../core/program/json-outcome.ts";
import { Program } from "../../../../core/program/program.ts";
import type { ClientHost, Scenario } from "../../../engine/scenario.ts";
import { noWorkload } from "../../../engine/scenario.ts";
import type { Role, ServiceWorld, SimService } from "../../../engine/service.ts";
import { coreNode } from "../core-node.ts";
import { AppliedCommands, previewBytes } from "./applied.ts";
import { droppingResponses } from "./dropped-responses.ts";
import { ProgramUpgrade } from "./program-upgrade.ts";
import { Projection } from "./projection.ts";
import { type ProgramReference, ReferenceCheck } from "./reference-check.ts";
import { WakeCheck } from "./wake-check.ts";

const group: GroupId = groupId("program");
const clients = 4;
/** The most commands that a client proposes at the same time. */
const callsMax = 3;
/** The delay between two turns of a client. */
const pause = 30 * millisecond;
const timeout = 10 * second;

/** A program and its workload. */
export interface ProgramPlan<P extends Application> {
  /** Creates the program, at every start of every node. */
  readonly application: () => P;
  /** Returns a client's next command. `draw(n)` returns a seeded random integer from 0 to n - 1. */
  readonly command: (draw: (below: number) => number) => CommandOf<P>;
  /** Returns the input of a query that may wait. The run fails if a command makes it answerable without waking it. */
  readonly query?: (draw: (below: number) => number) => unknown;
  /** Returns what is wrong with the state, or undefined. Called repeatedly on every node. */
  readonly wrong?: (program: P) => string | undefined;
  /** Creates a model whose outcomes the program must match. Its snapshots are then tested continuously, too. */
  readonly reference?: () => ProgramReference;
  /** With true, the nodes start with `compatibleWith=0.5`, and are restarted without it during the run. */
  readonly upgrades?: boolean;
}

/**
 * Creates a scenario that runs a program on three or five nodes, with crashes, pauses and partitions, while
 * clients propose commands. It detects nodes that diverge, commands that are applied twice or never, retries
 * that get a different outcome, and reads that miss acknowledged commands.
 * @param overrides the scenario's name and summary, and any other fields to replace.
 */
export function simulateProgram<P extends Application>(
  plan: ProgramPlan<P>,
  overrides: Pick<Scenario, "name" | "summary"> & Partial<Scenario>,
): Scenario {
  return {
    nodes: [],
    roles: { node: [3, 3, 5] },
    rolesMin: { node: 1 },
    createService: (world) => new ProgramService(world, plan),
    duration: 20 * second,
    budget: "recoverable",
    workload: noWorkload,
    faults: {
      "network.loss": [0, 0.02],
      "network.duplicate": [0, 0.02],
      "network.reset": [0, 0.002],
      "disk.survive": [0, 1],
      "process.powerLoss": [0, 1],
      "process.downMax": [100 * millisecond, 1 * second],
      // Some nodes start from a snapshot, others from the whole log.
      "log.keepBytes": { oneIn: 2, low: 96 * kibibyte, high: 256 * kibibyte },
      "log.checkpointBytes": { oneIn: 2, low: 32 * kibibyte, high: 256 * kibibyte },
    },
    disturbances: {
      crashNode: { min: 1 * second, max: 4 * second },
      gracefulRestart: { min: 2 * second, max: 6 * second },
      powerLoss: { min: 4 * second, max: 12 * second },
      partition: { min: 1 * second, max: 4 * second },
      pause: { min: 1 * second, max: 5 * second },
    },
    ...overrides,
  };
}

/** How often a command was acknowledged, and how often its outcome was unknown. */
interface Proposals {
  acked: number;
  uncertain: number;
}

class ProgramService<P extends Application> implements SimService {
  readonly roles: { readonly node: Role };
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly plan: ProgramPlan<P>;
  private readonly applied: AppliedCommands<P>;
  private readonly proposals = new Map<string, Proposals>();
  private readonly upgrade: ProgramUpgrade | undefined;
  private projection: Projection | undefined;
  /** The highest command index that was acknowledged to a client. */
  private lastAcked = -1;
  private pending = 0;
  private ended = false;

  constructor(world: ServiceWorld, plan: ProgramPlan<P>) {
    this.world = world;
    this.plan = plan;
    this.applied = new AppliedCommands<P>(
      world,
      plan.reference && new ReferenceCheck(plan.reference(), plan.application, world),
    );
    this.upgrade = plan.upgrades === true ? new ProgramUpgrade(world) : undefined;
    this.roles = {
      node: {
        groups: [group],
        createNode: (spec, ports) =>
          coreNode({ ...spec, compatibleWith: this.upgrade?.boot(spec.node) }, ports, () =>
            this.watch(spec.node, ports.random),
          ),
      },
    };
  }

  private watch(node: NodeId, random: Random): Application {
    const { application, query } = this.plan;
    const program = application();
    let draws = 0;
    const draw = (below: number): number => random.draw("query", draws++) % below;
    return this.applied.watch(node, program, query && new WakeCheck(program, () => query(draw), this.world));
  }

  start(): void {
    for (let n = this.world.clients || clients; n > 0; n--) this.begin(this.world.client());
    this.upgrade?.start(() => this.applied.firstStrict);
    this.project();
  }

  private project(): void {
    const example = this.plan.application();
    if (example.isRefusalOutcome === undefined) return;
    const host = this.world.client();
    const peers = this.world.machines["node"] ?? [];
    const client = new Client(clientConfig({ group, peers, name: host.name }), host);
    this.projection = new Projection(client, host.clock, this.world, (index) => {
      const command = this.applied.byIndex.get(index);
      return command && example.isRefusalOutcome?.(command.outcome);
    });
  }

  private begin(host: ClientHost): void {
    const peers = this.world.machines["node"] ?? [];
    const network = droppingResponses(host, () => this.ended);
    const client = new Client(clientConfig({ group, peers, name: host.name }), { ...host, network });
    const example = this.plan.application();
    let draws = 0;
    const draw = (below: number): number => host.random.draw("command", draws++) % below;
    const next = (): void => {
      if (this.ended) return;
      const { node } = peers[draw(peers.length)] as { node: NodeId };
      const reads = draw(4) === 0;
      // Commands proposed together share one request and one response.
      let open = reads ? 1 : 1 + draw(callsMax);
      this.pending += open;
      const onDone = (): void => {
        this.pending -= 1;
        open -= 1;
        if (open === 0) host.clock.at(host.clock.monotonic() + pause, next);
      };
      if (reads) return this.read(client, node, onDone);
      for (let left = open; left > 0; left--)
        this.propose(client, example, encodeCommand(example, this.plan.command(draw)), onDone);
    };
    next();
  }

  private propose(client: Client, example: P, body: Uint8Array, onDone: () => void): void {
    const key = body.join();
    const proposals = this.proposals.getOrInsertComputed(key, () => ({ acked: 0, uncertain: 0 }));
    client.append([body], { timeout }, (error, { indexes, outcomes }) => {
      if (error === undefined) {
        proposals.acked += 1;
        this.details(indexes[0] as number, body, outcomes?.[0] ?? noOutcome);
        if (example instanceof Program) this.checkDecoded(example, outcomes?.[0] ?? noOutcome);
      } else if ((error as LogError).code === "outcome-unknown") proposals.uncertain += 1;
      onDone();
    });
  }

  private details(index: number, body: Uint8Array, outcome: Uint8Array): void {
    this.acked += 1;
    this.lastAcked = Math.max(this.lastAcked, index);
    const carried = this.applied.byIndex.get(index);
    if (carried === undefined || !sameBytes(carried.body, body))
      return this.fail(
        "acknowledged-commands",
        `command ${index} was acknowledged but not applied`,
        previewBytes(body),
      );
    if (sameBytes(carried.outcome, outcome)) return;
    const details = `a client received ${previewBytes(outcome)}, but the program returned ${previewBytes(carried.outcome)}`;
    this.fail(
      "first-outcome",
      `a client received the wrong outcome for command ${index}`,
      `${previewBytes(body)}: ${details}`,
    );
  }

  /** A client of a `Program` receives the command's result, or its refusal as an exception. */
  private checkDecoded(example: Program<unknown, unknown>, outcome: Uint8Array): void {
    if (example.decode !== Program.prototype.decode) return;
    let decoded: unknown;
    try {
      decoded = { ok: decodeOutcome(example, outcome) };
    } catch (error) {
      decoded = { refused: error instanceof Refusal ? error.message : undefined };
    }
    if (JSON.stringify(decoded) !== new TextDecoder().decode(outcome))
      this.fail(
        "first-outcome",
        `a client decodes ${previewBytes(outcome)} as ${JSON.stringify(decoded)}`,
        "",
      );
  }

  /** A read on any node reflects every command that was acknowledged before it. */
  private read(client: Client, node: NodeId, onDone: () => void): void {
    const before = this.lastAcked;
    const running = this.applied.running.get(node);
    client.readIndex({ timeout, target: { node } }, (error, index) => {
      onDone();
      if (error !== undefined || running === undefined || running !== this.applied.running.get(node)) return;
      if (index < before || running.lastIndex < before) {
        const seen = `${node} has applied up to ${running.lastIndex}, and returned ${index} as its read index`;
        this.fail("fresh-reads", `a read misses command ${before}, which was acknowledged before`, seen);
      }
      const wrong = this.plan.wrong?.(running.program);
      if (wrong !== undefined) this.fail("program-state", wrong, `Observed on ${node}.`);
    });
  }

  private fail(checker: string, message: string, explanation: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation });
  }

  finish(): void {
    this.ended = true;
    this.projection?.close();
  }

  waitingFor(): string | undefined {
    return this.pending === 0 ? undefined : `${this.pending} client calls have no response`;
  }

  /** Each command was applied once per acknowledgement, plus at most once per unknown outcome. */
  checkEnd(): void {
    const carried = new Map<string, number>();
    for (const { body } of this.applied.byIndex.values()) {
      const key = body.join();
      carried.set(key, (carried.get(key) ?? 0) + 1);
    }
    for (const [key, { acked, uncertain }] of this.proposals) {
      const times = carried.get(key) ?? 0;
      if (times >= acked && times <= acked + uncertain) continue;
      const text = previewBytes(Uint8Array.from(key.split(",").map(Number)));
      const details = `${acked} were acknowledged, and ${uncertain} ended with an unknown outcome`;
      this.fail("once-each", `a command was applied ${times} times`, `${text}: ${details}`);
    }
  }
}
