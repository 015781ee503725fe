import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { Address } from "../../../../core/io/network.ts";
import type { Group } from "../../../../core/node/group.ts";
import type { MembersChange } from "../../../../core/raft/members.ts";
import type { ClientHost, CreateNode, MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld, SimService } from "../../../engine/service.ts";

const pollInterval: Micros = 100 * millisecond;
/** The operator may have all its steps left when the faults end. */
export const relocatedWithin: Micros = 120 * second;

/** The service that is relocated. */
export interface Observed {
  readonly group: GroupId;
  /** The kind of the first server's machine. The others are of the kind `spare`. */
  readonly kind: string;
  groupOn(node: NodeId): Group | undefined;
  /** Whether every client knows all these servers. */
  areDiscovered(members: readonly MachineAddress[]): boolean;
  /** Called once no server has its former peer port. */
  allMoved?(): void;
}

/** Grows one server to three, and then moves and replaces each of them, as the manual describes. */
export class RelocationOperator {
  /** The servers in each machine's configuration file. A machine without one runs nothing. */
  private readonly files: Map<NodeId, readonly MachineAddress[]> = new Map();
  /** Undefined once it has finished. */
  waitingFor: string | undefined = "the operator to begin";
  /** The servers that the group has, or is about to have. */
  members: readonly MachineAddress[];
  private readonly world: ServiceWorld;
  private readonly observed: Observed;
  private readonly spares: MachineAddress[];
  private client: Client | undefined;
  private draws = 0;

  constructor(world: ServiceWorld, observed: Observed) {
    this.world = world;
    this.observed = observed;
    this.members = world.machines[observed.kind] ?? [];
    this.spares = [...(world.machines["spare"] ?? [])];
    for (const { node } of this.members) this.files.set(node, this.members);
  }

  /** The machines of the group, which start their servers as their files describe. */
  roles(createServer: CreateNode): SimService["roles"] {
    const { group, kind } = this.observed;
    const createNode: CreateNode = (spec, ports) => {
      const peers = this.files.get(spec.node) ?? [];
      const own = peers.find(({ node }) => node === spec.node);
      if (own === undefined) return { start: (done) => done(undefined), stop: (done) => done() };
      return createServer({ ...spec, ...own, peers, groups: [group] }, ports);
    };
    return { [kind]: { createNode, groups: [group] }, spare: { createNode, observes: [group] } };
  }

  start(): void {
    const host = this.world.client();
    host.clock.soon(() =>
      runTask(this.run(host), (error) => {
        if (error !== undefined) throw error;
      }),
    );
  }

  private *run(host: ClientHost): Task<void> {
    this.connect(host);
    yield* this.settle();
    // A standalone server is restarted with all its future peers. Others grow without a restart.
    const planned = [...this.members, ...this.spares.slice(0, 2)];
    if (this.oneIn(2)) for (const { node } of this.members) yield* this.install(node, planned);
    while (this.members.length < planned.length) yield* this.add();
    for (const { node } of planned) {
      if (this.oneIn(2)) yield* this.move(host, node);
      if (this.oneIn(3)) yield* this.moveAll(host);
      if (this.spares.length > 0) yield* this.replace(node);
    }
    this.waitingFor = undefined;
  }

  private *add(): Task<void> {
    const added = this.spares.shift() as MachineAddress;
    this.members = [...this.members, added];
    yield* this.inAnyOrder(this.change({ kind: "add", ...added }), this.install(added.node, this.members));
    yield* this.settle();
  }

  private *replace(node: NodeId): Task<void> {
    yield* this.add();
    yield* this.change({ kind: "remove", node });
    this.members = this.members.filter((member) => member.node !== node);
    yield* this.install(node, []);
    yield* this.settle();
  }

  /** The files of the others keep its former address. One of them may be down, and miss the move. */
  private *move(host: ClientHost, node: NodeId): Task<void> {
    const address = `10.0.100.${this.draws}:40911`;
    const absent = this.members.find((member) => member.node !== node && this.oneIn(3))?.node;
    const file = (absent && this.files.get(absent)) ?? [];
    if (absent !== undefined) yield* this.install(absent, []);
    this.readdress(node, address);
    this.connect(host);
    yield* this.inAnyOrder(this.change({ kind: "add", node, address }), this.install(node, this.members));
    if (absent !== undefined) yield* this.install(absent, file);
    yield* this.settle();
  }

  /** All peer ports change at once, so the log names no address that works. */
  private *moveAll(host: ClientHost): Task<void> {
    for (const { node, address } of this.members)
      this.readdress(node, address.replace(/\d+$/, `${41_000 + this.draws}`));
    for (const { node } of this.members) yield* this.install(node, this.members);
    this.connect(host);
    this.observed.allMoved?.();
    for (const member of this.members) yield* this.change({ kind: "add", ...member });
    yield* this.settle();
  }

  private readdress(node: NodeId, address: Address): void {
    const { network, processes } = this.world.world;
    for (const process of processes) if (process.id === node) network.assignAddress(address, process);
    this.members = this.members.map((member) => (member.node === node ? { node, address } : member));
  }

  private connect(host: ClientHost): void {
    this.client?.close(() => undefined);
    const config = { group: this.observed.group, peers: this.members, name: host.name };
    this.client = new Client(clientConfig(config), host);
  }

  private *install(node: NodeId, file: readonly MachineAddress[]): Task<void> {
    yield* this.sleep(0);
    this.files.set(node, file);
    this.world.restart(node);
  }

  private *change(change: MembersChange): Task<void> {
    this.waitingFor = `the request to ${change.kind} ${change.node}`;
    for (; ; yield* this.sleep(pollInterval)) {
      try {
        yield* wait((done) => void this.client?.changeMembers(change, { timeout: 5 * second }, done));
        return;
      } catch (error) {
        if (!(error instanceof LogError)) throw error;
      }
    }
  }

  private *settle(): Task<void> {
    const { members, observed } = this;
    const isSettled = ({ node }: MachineAddress): boolean => {
      const group = observed.groupOn(node);
      const voters = group?.roster()?.members.filter(({ isVoter }) => isVoter);
      return voters?.length === members.length && group?.hello().stage === "active";
    };
    const listed = members.map(({ node, address }) => `${node} at ${address}`).join(", ");
    this.waitingFor = `the voters to be ${listed}`;
    while (!members.every(isSettled)) yield* this.sleep(pollInterval);
    this.waitingFor = `the clients to discover ${listed}`;
    while (!observed.areDiscovered(members)) yield* this.sleep(pollInterval);
  }

  private *inAnyOrder(...steps: Task<void>[]): Task<void> {
    for (const step of this.oneIn(2) ? steps : steps.reverse()) {
      yield* this.sleep(this.draw() % second);
      yield* step;
    }
  }

  private *sleep(span: Micros): Task<void> {
    yield* wait<void>((done) => this.world.at(this.world.now() + span, () => done(undefined, undefined)));
  }

  private draw(): number {
    return this.world.draw("relocation", this.draws++);
  }

  private oneIn(count: number): boolean {
    return this.draw() % count === 0;
  }
}
