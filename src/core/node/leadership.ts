import { assert } from "../base/assert.ts";
import type { GroupId, NodeId } from "../base/brand.ts";
import type { Entry, EntryContent } from "../base/entry.ts";
import { type FaultCode, LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { AppendOrigin } from "../commitlog/admission.ts";
import { Admission, type AppendBatch, type Stamp } from "../commitlog/admission.ts";
import type { CommitLog } from "../commitlog/commit-log.ts";
import { changeContent } from "../commitlog/group-entry.ts";
import type { CommitLogLimits } from "../commitlog/limits.ts";
import { SessionKey, sessionSecretBytes } from "../commitlog/session-key.ts";
import { secretBytes } from "../io/random.ts";
import type { QueueLoad } from "../io/task-health.ts";
import type { RaftView } from "../raft/view.ts";
import { AppendAdmission } from "./append-admission.ts";
import type { NodePorts } from "./ports.ts";
import { type Appended, type ProposalLimits, Proposals, type Proposer } from "./proposals.ts";

export interface LeadershipOptions {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly ports: NodePorts;
  readonly commitLog: CommitLog;
  readonly commitLimits: CommitLogLimits;
  readonly proposalLimits: ProposalLimits;
  readonly view: RaftView;
  readonly stamp: Stamp | undefined;
  /** Whether every member supports a format version. */
  allSupport(version: number): boolean;
  /** Whether this disk has space for so many bytes of client records. */
  admitsAppend(bytes: number): boolean;
  propose(request: number, contents: readonly EntryContent[]): void;
  sendProposed(): void;
  termAt(index: number): number | undefined;
}

/** The leader's client write path: it admits appends, proposes them, and responds once they are applied. */
export class Leadership implements Proposer {
  private readonly options: LeadershipOptions;
  private readonly proposals: Proposals;
  private readonly clientAppends: AppendAdmission;
  private gate: Admission | undefined;
  private flushScheduled = false;
  private isSwitching = false;
  private stopped = false;

  constructor(options: LeadershipOptions) {
    this.options = options;
    this.proposals = new Proposals(options.proposalLimits, this);
    this.clientAppends = new AppendAdmission({
      clock: options.ports.clock,
      limits: options.proposalLimits,
      lastIndex: () => options.view.lastIndex,
      submit: (batch, done) => this.proposals.submit(batch, done),
    });
    options.ports.tasks?.queues.set("appends", () => this.load);
  }

  get admission(): Admission | undefined {
    return this.gate;
  }

  get appliedIndex(): number {
    return this.options.commitLog.appliedIndex;
  }

  get inFlight(): number {
    return this.proposals.inFlight + this.clientAppends.waitingCount;
  }

  /** If the leader has synced most of what is uncommitted, it is waiting for its followers. */
  private get load(): QueueLoad {
    const { lastIndex, durableIndex, commitIndex } = this.options.view;
    const isOwnDiskBehind = 2 * (lastIndex - durableIndex) >= lastIndex - commitIndex;
    return { ...this.clientAppends.load, resource: isOwnDiskBehind ? "disk" : "replication" };
  }

  get unproposedBodies(): readonly Uint8Array[] {
    return this.proposals.unproposedBodies;
  }

  append(batch: AppendBatch, done: Done<Appended>, origin?: AppendOrigin): void {
    const refusal = this.options.commitLog.refusal(batch.bodies);
    if (refusal !== undefined) return done(refusal, undefined as never);
    // What would be refused now does not wait for that.
    if (origin === undefined || this.refusal(0) !== undefined) this.proposals.submit(batch, done);
    else this.clientAppends.submit(batch, origin, done);
  }

  /** Opens a session. @param done receives its token, or its id while the group has no key. */
  openSession(done: Done<number>): void {
    this.proposals.submit(undefined, (error, appended) => {
      if (error !== undefined) return done(error, 0);
      const session = appended.indexes[0] as number;
      done(undefined, this.appliedKey()?.tokenOf(session) ?? session);
    });
  }

  private appliedKey(): SessionKey | undefined {
    return SessionKey.decode(this.options.commitLog.configuration);
  }

  /** Appends a configuration entry. */
  configure(content: EntryContent, done: Done<Appended>): void {
    this.proposals.configure(content, done);
  }

  roleChanged(): void {
    if (this.options.view.role === "leader") return this.becomeReady();
    this.gate = undefined;
    this.proposals.abandon("not-leader");
    this.clientAppends.abandon("not-leader");
  }

  applied(): void {
    this.becomeReady();
    this.proposals.applied(this.appliedIndex);
  }

  proposed(request: number, entries: readonly Entry[]): void {
    this.proposals.proposed(request, entries);
  }

  proposeFailed(request: number, code: FaultCode): void {
    this.proposals.refused(request, code);
  }

  /**
   * A leader admits appends once its no-op is applied, because only then does the session table reflect the
   * whole log.
   */
  private becomeReady(): void {
    const { view } = this.options;
    if (this.gate !== undefined || view.role !== "leader") return;
    if (view.termStart < 0 || this.appliedIndex < view.termStart) return;
    assert(view.lastIndex === this.appliedIndex, "a leader appends nothing before its no-op is applied");
    const { commitLog, commitLimits, group, ports, stamp } = this.options;
    const secrets = {
      key: this.appliedKey(),
      newSecret: (index: number) =>
        secretBytes(ports.random, `session-key(${group},${index})`, sessionSecretBytes),
    };
    this.gate = new Admission(commitLog.sessions, this.appliedIndex, commitLimits, secrets, stamp);
    this.flushSoon();
  }

  /** Appends that arrive in one turn are proposed together: one write, one sync, one message to each follower. */
  flushSoon(): void {
    if (this.flushScheduled) return;
    this.flushScheduled = true;
    this.options.ports.clock.soon(() => {
      this.flushScheduled = false;
      if (this.stopped) return;
      this.switchFormat();
      this.proposals.flush();
    });
  }

  /** Precedes the appends of a turn, so that a new log applies even its first command by the program's current rules. */
  private switchFormat(): void {
    const { commitLog, allSupport } = this.options;
    const version = commitLog.wantedFormat;
    if (version === undefined || this.gate === undefined || this.isSwitching || !allSupport(version)) return;
    this.isSwitching = true;
    // After a failure, the next append tries again.
    this.configure(changeContent({ kind: "format", version }), () => {
      this.isSwitching = false;
    });
  }

  refusal(bytes: number): LogError | undefined {
    const { node, group, view } = this.options;
    if (this.stopped) return new LogError("stopping", `node ${node} is not serving`);
    if (view.role !== "leader")
      return new LogError("not-leader", `node ${node} is not the leader of group ${group}`);
    if (view.transferee !== "") {
      return new LogError("leader-transferring", `leadership is being transferred to ${view.transferee}`);
    }
    if (view.intake === "read-only")
      return new LogError("read-only", `the leader, node ${node}, is read-only`);
    if (view.intake === "full" || !this.options.admitsAppend(bytes)) {
      return new LogError("disk-full", `the disk of node ${node} is full; only its reserve is left`);
    }
    if (view.majorityHasSpace) return undefined;
    return new LogError(
      "disk-full",
      `the disks of a majority of group ${group} are full; only their reserves are left`,
    );
  }

  propose(request: number, contents: readonly EntryContent[]): void {
    this.options.propose(request, contents);
  }

  sendProposed(): void {
    this.options.sendProposed();
  }

  termAt(index: number): number | undefined {
    return this.options.termAt(index);
  }

  outcomesOf(indexes: readonly number[]): Appended["outcomes"] {
    return this.options.commitLog.outcomesOf(indexes);
  }

  duplicate(session: number, sequence: number, index: number): void {
    const { node, group, ports } = this.options;
    ports.trace.emit({ kind: "duplicate", node, group, session, sequence, index });
  }

  backlog(what: "appends" | "append-bytes", size: number, last: number): void {
    const { node, group, ports } = this.options;
    if (ports.trace.detailed) ports.trace.emit({ kind: "backlog", node, group, what, size, last });
  }

  stop(): void {
    this.stopped = true;
    this.gate = undefined;
    this.proposals.abandon("stopping");
    this.clientAppends.abandon("stopping");
  }
}
