import type { GroupId, NodeId } from "../base/brand.ts";
import type { EntryContent } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { describeProgram, nameContent, type ProgramName } from "../commitlog/program-name.ts";
import type { Timer } from "../io/clock.ts";
import { encodeProgramFrame, type ProgramFrame } from "./peers/program-frame.ts";
import type { NodePorts } from "./ports.ts";

export interface ProgramCheckOptions {
  readonly self: NodeId;
  readonly group: GroupId;
  readonly ports: Pick<NodePorts, "clock" | "tasks">;
  readonly own: ProgramName;
  /** The name that the applied log has recorded. */
  recorded(): string | undefined;
  voters(): readonly NodeId[];
  /** The other members, and those of them that accept `program` frames. */
  others(): readonly NodeId[];
  peers(): readonly NodeId[];
  send(to: NodeId, frame: Uint8Array): void;
  /** Whether this node leads, and has applied the whole log. */
  isReadyLeader(): boolean;
  propose(content: EntryContent, done: () => void): void;
}

const checkInterval: Micros = 200 * millisecond;
const askAfter: Micros = 1 * second;
/** After this, a member's report no longer counts: it may have been restarted with another program. */
const reportAgeMax: Micros = 5 * second;
const taskName = "program-check";

/**
 * Compares the programs of a group's members, and reports those that differ. Once a majority of the voters run one
 * named program, the leader records that name in the log, and a member with any other program fails at that entry.
 * A member that runs a program asks the others, so a group without programs sends nothing.
 */
export class ProgramCheck {
  private readonly options: ProgramCheckOptions;
  private readonly reports = new Map<NodeId, { readonly name: ProgramName; readonly at: Micros }>();
  private timer: Timer | undefined;
  private isProposing = false;
  private isStopped = false;

  constructor(options: ProgramCheckOptions) {
    this.options = options;
  }

  /** Describes a member that runs something else than this node; undefined if none is known. */
  get difference(): string | undefined {
    const { self, own } = this.options;
    const [node, report] = [...this.reports].find(([, { name }]) => name !== own) ?? [];
    return report && `${node} runs ${describeProgram(report.name)}, but ${self} runs ${describeProgram(own)}`;
  }

  start(): void {
    if (this.timer !== undefined || this.isStopped) return;
    const { clock } = this.options.ports;
    this.timer = clock.at(clock.monotonic() + checkInterval, () => {
      this.timer = undefined;
      this.start();
      this.check();
    });
  }

  private check(): void {
    const { group, ports, own, others, peers, send } = this.options;
    const now = ports.clock.monotonic();
    for (const [node, { at }] of this.reports)
      if (now - at > reportAgeMax || !others().includes(node)) this.reports.delete(node);
    for (const peer of own === undefined ? [] : peers()) {
      const report = this.reports.get(peer);
      if (report === undefined || now - report.at >= askAfter)
        send(peer, encodeProgramFrame(group, { name: own, wantsReply: true }));
    }
    const { difference } = this;
    const text = `${difference}. Run the same program on every member`;
    ports.tasks?.record(taskName, difference ? new LogError("bad-configuration", text) : undefined, this);
    this.record();
  }

  private record(): void {
    const { recorded, isReadyLeader, propose } = this.options;
    const name = recorded() === undefined && !this.isProposing && isReadyLeader() && this.agreedName();
    if (!name) return;
    this.isProposing = true;
    propose(nameContent(name), () => {
      this.isProposing = false;
    });
  }

  private agreedName(): string | undefined {
    const { self, own, others, voters } = this.options;
    const nameAt = (node: NodeId): ProgramName => (node === self ? own : this.reports.get(node)?.name);
    // A member that is silent or declares no name may still be waiting for its turn in a rolling upgrade.
    if (own === "" || others().some((node) => !this.reports.has(node) || nameAt(node) === ""))
      return undefined;
    const names = voters().map(nameAt);
    return names.find((name) => 2 * names.filter((other) => other === name).length > names.length);
  }

  received(from: NodeId, { name, wantsReply }: ProgramFrame): void {
    const { group, own, send } = this.options;
    this.reports.set(from, { name, at: this.options.ports.clock.monotonic() });
    if (wantsReply) send(from, encodeProgramFrame(group, { name: own, wantsReply: false }));
    this.start();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.options.ports.tasks?.forget(this);
  }
}
