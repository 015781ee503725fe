import { assert } from "../base/assert.ts";
import type { GroupId, NodeId } from "../base/brand.ts";
import type { ByteReader } from "../base/bytes.ts";
import type { Entry, LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { AppendBatch, AppendOrigin } from "../commitlog/admission.ts";
import type { ProgramLog } from "../commitlog/application.ts";
import { CommitLog } from "../commitlog/commit-log.ts";
import type { CommitLogLimits } from "../commitlog/limits.ts";
import type { LogHistory } from "../commitlog/log-history.ts";
import { describeProgram, nameOf } from "../commitlog/program-name.ts";
import type { MemberStatus, ProgramQuery } from "../commitlog/protocol.ts";
import type { Roster } from "../commitlog/roster.ts";
import type { DiskFault } from "../io/disk.ts";
import type { MembersChange } from "../raft/members.ts";
import type { LossAcceptance } from "./backfill/gap-requests.ts";
import {
  commitLogLimits,
  type GroupConfig,
  joins,
  type NodeConfig,
  type PeerAddress,
  repairBytesMax,
  sortedVoters,
} from "./config.ts";
import { Health } from "./health.ts";
import { logHistory } from "./log-history.ts";
import { LoneStart } from "./membership/lone-start.ts";
import { RivalClaims } from "./membership/rival-claims.ts";
import { openGroup } from "./open-group.ts";
import { AddressBook } from "./peers/address-book.ts";
import type { LinkGroup, PeerLinks } from "./peers/links.ts";
import type { GroupFrameType, Hello, Refusal } from "./peers/peer-frame.ts";
import { PeerMessages } from "./peers/peer-messages.ts";
import type { NodePorts } from "./ports.ts";
import type { QueryResult } from "./program-reads.ts";
import type { Appended } from "./proposals.ts";
import type { ReadGate } from "./read-throttle.ts";
import type { Bodies, ReadEntry, TailRequest, TailResponse } from "./reads.ts";
import type { CorruptIndexRange } from "./repair/repair.ts";
import { Replayed } from "./replayed.ts";
import { Replica } from "./replica.ts";
import { rosterOf } from "./roster.ts";
import { type GroupStatus, groupStatus, partsOf } from "./status.ts";
import { WriteGate } from "./write-gate.ts";

/** Where a group keeps its program's `DerivedFiles`. */
export const derivedDirectoryOf = ({ directory }: Pick<GroupConfig, "directory">): string =>
  `${directory}/index`;

/**
 * One group on one node, as seen by peers and clients. It opens and closes the log, and passes requests to
 * the replica.
 */
export class Group implements LinkGroup {
  readonly group: GroupId;
  readonly commitLogLimits: CommitLogLimits;
  private readonly self: NodeId;
  private readonly config: NodeConfig;
  readonly groupConfig: GroupConfig;
  private readonly ports: NodePorts;
  private readonly links: () => PeerLinks;
  private readonly nodesChanged: () => void;
  private readonly health: Health;
  /** Undefined until the log is open. */
  private replica: Replica | undefined;
  private readonly intake: WriteGate;
  private readonly messages: PeerMessages;
  private readonly addresses: AddressBook;
  private readonly claims: RivalClaims;
  /** Defined if this process has found an empty directory, and only itself in the configuration. */
  private loneStart: LoneStart | undefined;
  /** Another cluster serves its group, or may. This node then claims nothing. */
  private isHeld = false;
  private stopping = false;
  private lost: DiskFault | undefined;
  /** Called when opening the log succeeds or fails; undefined unless the log is being opened. */
  private opened: (() => void) | undefined;

  constructor(
    config: NodeConfig,
    groupConfig: GroupConfig,
    ports: NodePorts,
    links: () => PeerLinks,
    nodesChanged: () => void,
  ) {
    this.config = config;
    this.groupConfig = groupConfig;
    [this.group, this.self] = [groupConfig.group, config.self];
    this.ports = ports;
    this.links = links;
    this.nodesChanged = nodesChanged;
    this.addresses = new AddressBook(config.self, groupConfig, () => this.replica);
    this.commitLogLimits = commitLogLimits(config.limits, groupConfig.application !== undefined);
    this.health = this.makeHealth();
    this.intake = this.makeIntake();
    this.messages = this.makeMessages();
    this.claims = this.makeClaims();
  }

  private get at(): { readonly node: NodeId; readonly group: GroupId } {
    return { node: this.self, group: this.group };
  }

  private get now(): number {
    return this.ports.clock.monotonic();
  }

  get others(): readonly NodeId[] {
    return this.addresses.others;
  }

  private get live(): Replica {
    assert(this.replica !== undefined, "a group is used only once it is open");
    return this.replica;
  }

  /** Opens the directory, recovers the log and joins the group. Fails if `stop` is called in the meantime. */
  start(done: (error: Error | undefined) => void): void {
    let replica: Replica | undefined;
    const { trace } = this.ports;
    const events = {
      session: (session: number, change: "opened" | "evicted"): void =>
        trace.emit({ kind: "session", ...this.at, session, change }),
      snapshotMarker: (at: number): void => replica?.compactor.onSnapshotMarker(at),
    };
    const commitLog = new CommitLog(this.commitLogLimits, events, this.groupConfig.application);
    this.groupConfig.application?.attachLog?.(this.makeProgramLog(commitLog));
    const replayed = new Replayed(commitLog, trace.gapless === true);
    const derived = this.groupConfig.application?.derived;
    const place = { disk: this.ports.disk, directory: derivedDirectoryOf(this.groupConfig) };
    const storeEvents = {
      identified:
        derived && ((owner: number, opened: () => void) => derived.open({ ...place, owner }, opened)),
      restorer: () => commitLog.restorer(),
      replay: (entry: Entry): boolean => replayed.take(entry),
      progress: (readBytes: number, bytes: number): void => this.health.opening(readBytes, bytes),
      trimmed: (start: LogEnd): void => replica?.runner.step({ type: "trimmed", now: this.now, start }),
      synced: (index: number): void => {
        replica?.runner.synced(index);
        replica?.compactor.synced();
        this.intake.update();
      },
      spaceChanged: (): void => this.intake.update(),
      saved: (): void => replica?.runner.saved(),
      failed: (error: Error, operation: string): void => this.health.diskFailed(error, operation),
      // Any read may find corruption, including one for a peer, and its caller may not report it.
      corruptionFound: (range: CorruptIndexRange): void => this.health.corruptionFound(range),
    };
    this.opened = () => undefined;
    openGroup(
      this.config,
      this.groupConfig,
      this.ports,
      storeEvents,
      () => commitLog.members,
      (error, opened) => {
        if (error !== undefined) return this.failToStart(error, done);
        const onOpened = this.opened;
        this.opened = undefined;
        replica = new Replica({
          config: this.config,
          groupConfig: this.groupConfig,
          commitLogLimits: this.commitLogLimits,
          ports: this.ports,
          opened,
          commitLog,
          replayed,
          health: this.health,
          links: this.links,
          others: () => this.others,
          announce: () => this.links().announce(this),
          linksChanged: () => this.addresses.updateIfChanged(this.ports.clock, this.nodesChanged),
        });
        this.replica = replica;
        if (this.stopping) {
          return replica.close(() => {
            done(new LogError("stopping", `node ${this.self} was stopped during startup`));
            onOpened?.();
          });
        }
        this.begin(replica);
        done(undefined);
      },
    );
  }

  private failToStart(error: Error, done: (error: Error) => void): void {
    const fail = (): void => {
      const onOpened = this.opened;
      this.opened = undefined;
      done(error);
      onOpened?.();
    };
    const derived = this.groupConfig.application?.derived;
    if (derived === undefined) fail();
    else derived.close(fail);
  }

  private begin({ opened, runner, identities, ages, compactor, programCheck }: Replica): void {
    const { recovered } = opened;
    const { readFrom, restored, start } = recovered;
    this.health.begin(recovered, opened.raft.view.members !== undefined);
    if (this.lost !== undefined) this.health.filesLost(this.lost);
    this.ports.trace.emit({
      kind: "recovered",
      ...this.at,
      standing: this.health.state,
      term: recovered.meta.term,
      votedFor: recovered.meta.votedFor,
      lastIndex: recovered.end.index,
      lastTerm: recovered.end.term,
      chainCrc: recovered.end.chainCrc,
      tornBytes: recovered.tornBytes,
      directory: this.directoryId,
      ...(restored.index >= 0 && { restoredIndex: restored.index }),
      ...(readFrom.index > start.index && { readFrom: readFrom.index + 1 }),
    });
    // No peer counts until its directory id has been checked against the one on record.
    for (const peer of this.others) runner.step({ type: "peer-counts", now: this.now, peer, counts: false });
    this.participate(this.health.state === "member");
    this.intake.update();
    runner.step({ type: "start", now: this.now });
    for (const range of opened.store.corruptIndexes()) this.health.corruptionFound(range);
    this.health.recheck();
    if (this.startsAlone(opened)) this.loneStart = this.makeLoneStart();
    else identities.advance();
    ages.start();
    compactor.start();
    if (this.groupConfig.comparesPrograms === true) programCheck.start();
  }

  private startsAlone({ identity: { stage }, staticVoters }: Replica["opened"]): boolean {
    const { groupConfig } = this;
    const isNew = stage === "empty" || stage === "adopted";
    return (
      isNew && staticVoters.length === 1 && !joins(this.self, groupConfig) && !groupConfig.forceBootstrap
    );
  }

  /** The peer port is open. */
  listening(): void {
    this.loneStart?.listening();
  }

  /** Files were removed from the node's directory externally, possibly before the log was open. */
  filesLost(fault: DiskFault): void {
    this.lost = fault;
    if (this.replica !== undefined && !this.stopping) this.health.filesLost(fault);
  }

  private participate(fully: boolean): void {
    const learning = this.health.state === "wiped" ? "learning" : "none";
    this.replica?.participate(this.stopping ? "none" : fully ? "full" : learning);
  }

  /** Transfers leadership if this node has it, then closes the log. */
  stop(done: () => void): void {
    const { replica } = this;
    if (this.opened !== undefined) {
      this.stopping = true;
      this.opened = done;
      return;
    }
    if (replica === undefined || this.stopping) return done();
    const close = (): void => {
      this.stopping = true;
      this.loneStart?.stop();
      this.health.stop();
      this.intake.stop();
      replica.close(done);
    };
    const { bestTransferee: transferee } = replica.runner.raft.view;
    if (transferee === "") close();
    else replica.runner.transfer(transferee, close);
  }

  private makeProgramLog(commitLog: CommitLog): ProgramLog {
    const { clock, freeBytes } = this.ports;
    return {
      clock,
      segmentBytes: this.config.limits.segmentBytes,
      freeBytes: () => (this.isDiskFull ? 0 : (freeBytes?.() ?? Number.POSITIVE_INFINITY)),
      firstIndex: () => commitLog.start.index + 1,
      readMany: (indexes, bytesMax, done) => this.readMany(indexes, bytesMax, done),
      append: (body, done) =>
        this.append({ session: 0, firstSequence: 0, bodies: [body] }, (error) => done(error)),
      wake: (key, count) => this.replica?.programReads.waiting.wake(key, count),
    };
  }

  private makeHealth(): Health {
    const { addresses } = this;
    return new Health({
      ...this.at,
      ports: this.ports,
      repairInterval: this.config.limits.repairInterval,
      corruptIndexes: () => this.live.opened.store.corruptIndexes(),
      repair: {
        group: this.group,
        get others() {
          return addresses.others;
        },
        bytesMax: repairBytesMax(this.config),
        send: (to, frame) => void this.links().send(to, this.group, "bulk", frame),
        range: () => this.live.opened.store.corruptRange(),
        repair: (entries, upTo, done) => this.live.opened.store.repair(entries, done, upTo),
      },
      active: () => this.live.identities.isVoter || this.live.identities.isObserving,
      participate: (fully) => this.participate(fully),
      skipIrreparable: () => this.replica?.skipIrreparable(),
      retryReads: () => this.replica?.applier.retry(),
      learn: (records) => this.live.runner.step({ type: "learned", now: this.now, records }),
    });
  }

  private makeIntake(): WriteGate {
    const { messageBytesMax, roomInterval: spaceCheckInterval } = this.config.limits;
    return new WriteGate(this.config.readOnly, {
      ...this.at,
      ports: this.ports,
      freeBytesMin: messageBytesMax,
      spaceCheckInterval,
      store: () => (this.stopping ? undefined : this.replica?.opened.store),
      freeBytes: () => this.live.diskSpace.clientBytes(),
      droppedEntries: () => this.live.diskSpace.refusesAppend() || this.live.diskSpace.isShort,
      currentMode: () => this.live.runner.raft.view.intake,
      setMode: (intake) => this.live.runner.step({ type: "intake", now: this.now, intake }),
    });
  }

  private makeClaims(): RivalClaims {
    return new RivalClaims({
      self: this.self,
      group: this.group,
      clock: this.ports.clock,
      cluster: () => this.cluster,
      others: () => this.others,
      isServing: () => {
        if (this.replica === undefined || this.isHeld || this.health.state === "failed") return false;
        const { leader, voters } = this.replica.runner.raft.view;
        return leader !== "" || (voters.length === 1 && voters[0] === this.self);
      },
      fail: (reason) => {
        if (this.replica !== undefined && !this.stopping) this.health.set("failed", reason);
      },
    });
  }

  private makeLoneStart(): LoneStart {
    const { awaitsFormerGroup, limits } = this.config;
    const { identities, runner } = this.live;
    return new LoneStart({
      self: this.self,
      group: this.group,
      clock: this.ports.clock,
      delay: awaitsFormerGroup === true ? limits.reconnectDelayMax + 2 * limits.helloInterval : 0,
      cluster: () => this.cluster,
      isSoleVoter: () => runner.raft.view.voters.length === 1,
      bootstrap: () => identities.advance(),
      fail: (reason, isPermanent) => {
        this.health.set("failed", reason);
        // Marking the log's end leaves all of its entries to `dump` and `recover`.
        if (isPermanent) runner.diverged(runner.raft.view.lastIndex + 1);
      },
    });
  }

  private makeMessages(): PeerMessages {
    return new PeerMessages({
      group: this.group,
      config: this.config,
      now: () => this.now,
      send: (to, frame) => void this.links().send(to, this.group, "bulk", frame),
      received: ({ before, entries }) => this.health.repair.received(before, entries),
      droppedForSpace: () => this.intake.update(),
    });
  }

  // ---- Client calls. Each invokes `done` exactly once

  append(batch: AppendBatch, done: Done<Appended>, origin?: AppendOrigin): void {
    if (this.serving(done)) this.live.leadership.append(batch, done, origin);
  }

  openSession(done: Done<number>): void {
    if (this.serving(done)) this.live.leadership.openSession(done);
  }

  readIndex(done: Done<number>): void {
    if (this.serving(done)) this.live.reads.readIndex(done);
  }

  get(index: number, linearizable: boolean, done: Done<ReadEntry>, gate?: ReadGate): void {
    if (this.serving(done)) this.live.reads.get(index, linearizable, done, gate);
  }

  /** See `ProgramReads.query`. @param wait for how long, at most, while the program answers "not yet". */
  query(query: ProgramQuery, wait: Micros, done: Done<QueryResult>, gate: ReadGate): () => void {
    if (!this.serving(done)) return () => undefined;
    return this.live.programReads.query(query, Math.min(wait, this.config.limits.tailWaitMax), done, gate);
  }

  /** See `ProgramReads.withSlices`. */
  withSlices(appended: Appended, gate: ReadGate, done: (outcomes: Appended["outcomes"]) => void): void {
    if (appended.outcomes === undefined) done(undefined);
    else this.live.programReads.withSlices(appended.outcomes, gate, done);
  }

  /** Wraps the callback of a `get` or a `tail`, so that each entry reports whether the program refused it. */
  withRefusals<T extends ReadEntry | TailResponse>(done: Done<T>): Done<T> {
    return (error, value) => {
      if (error !== undefined) return done(error, value);
      const isTail = "entries" in value;
      const entries = this.live.programReads.withRefusals(isTail ? value.entries : [value]);
      if (entries instanceof LogError) done(entries, value);
      else done(undefined, { ...value, ...(isTail ? { entries } : entries[0]) });
    };
  }

  /**
   * The bodies of applied data entries, in the order of `indexes`: as many as fit in `bytesMax`, and at least
   * one. An entry that is deleted, internal, not applied or unreadable is undefined. Ascending indexes are
   * the cheapest. The bodies are views of larger blocks: do not modify them, and copy them to retain them.
   */
  readMany(indexes: readonly number[], bytesMax: number, done: (bodies: Bodies) => void): void {
    if (this.serving(() => done(indexes.map(() => undefined))))
      this.live.reads.readMany(indexes, bytesMax, done);
  }

  tail(request: TailRequest, done: Done<TailResponse>, gate?: ReadGate): void {
    if (!this.serving(done)) return;
    const wait = Math.min(request.wait, this.config.limits.tailWaitMax);
    this.live.reads.tail({ ...request, wait }, done, gate);
  }

  /** Cancels a waiting tail, identified by its `done` callback, which receives `cancelled`. */
  cancelTail(done: Done<TailResponse>): void {
    this.replica?.reads.cancelTail(done);
  }

  transfer(to: NodeId, done: Done<void>): void {
    if (!this.serving(done)) return;
    this.live.runner.transfer(to, (code) => {
      if (code === "ok") done(undefined, undefined);
      else done(new LogError(code, `leadership was not transferred to ${to}`), undefined);
    });
  }

  /** Transfers leadership to the most up-to-date follower, if there is one. */
  handOver(done: () => void = () => undefined): void {
    const to = this.replica?.runner.raft.view.bestTransferee ?? "";
    if (to === "") done();
    else this.transfer(to, () => done());
  }

  /** Whether this leader refuses appends because it is transferring its leadership. */
  get isTransferring(): boolean {
    return !this.stopping && (this.replica?.runner.raft.view.transferee ?? "") !== "";
  }

  trim(before: number, done: Done<number>): void {
    const start = (): void => {
      if (this.serving(done) && this.mayDelete(done)) this.live.compactor.trimBefore(before, done);
    };
    if (this.leader !== this.self) return start();
    // A trim that moves nothing commits nothing, so a deposed leader would report an outdated start.
    this.readIndex((error) => {
      if (error !== undefined) return done(error, 0);
      // Raft takes no proposal while it reports a read.
      this.ports.clock.soon(start);
    });
  }

  acceptLoss(acceptance: LossAcceptance, done: Done<number>): void {
    if (!this.serving(done) || !this.mayDelete(done)) return;
    if (this.live.leadership.admission !== undefined) this.live.gaps.acceptLoss(acceptance, done);
    else done(new LogError("not-leader", "only the leader moves the log's start"), 0);
  }

  private mayDelete(done: Done<number>): boolean {
    const { application } = this.groupConfig;
    if (application?.needsWholeLog !== true) return true;
    const text = `the log's start cannot move: its entries are the data of ${describeProgram(nameOf(application))}`;
    done(new LogError("bad-configuration", text), 0);
    return false;
  }

  /** Reports the members as this node sees them. With a change, waits until it is committed. */
  members(change: MembersChange | undefined, done: Done<readonly MemberStatus[]>): void {
    if (this.serving(done)) this.live.reportMembers(change, done);
  }

  /** Lasts until the process exits. After a restart, the configuration applies. */
  setReadOnly(readOnly: boolean, done: Done<void>): void {
    if (this.isHeld && !readOnly) {
      const why = `node ${this.self} stays read-only while another cluster may serve its group. Its log and \`quorumlog status\` give the remedy`;
      return done(new LogError("bad-configuration", why), undefined);
    }
    this.intake.setReadOnly(readOnly);
    if (this.serving(done)) done(undefined, undefined);
  }

  /** Refuses appends while `RivalGuard` is checking, and once it has yielded to a rival. */
  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.intake.setReadOnly(isHeld || this.config.readOnly);
  }

  private serving<T>(done: Done<T>): boolean {
    const refusal = this.replica?.refusal ?? this.health.refusal;
    if (this.replica !== undefined && !this.stopping && refusal === undefined) return true;
    done(refusal ?? new LogError("stopping", `node ${this.self} is not serving`), undefined as never);
    return false;
  }

  /** Whether this directory has a format version. If not, a leader proposes it once all members support it. */
  requireFormat(version: number): boolean {
    if ((this.replica?.identities.format ?? 0) >= version) return true;
    // The caller may be handling an applied entry, during which Raft takes no proposal.
    this.ports.clock.soon(() => this.replica?.compactor.proposeFormat(version));
    return false;
  }

  /** Undefined unless the log is open. */
  get history(): LogHistory | undefined {
    return this.stopping ? undefined : this.replica && logHistory(this.replica);
  }

  /** What the applied entries have established. Undefined unless the log is open. */
  get applied(): Pick<CommitLog, "start" | "appliedIndex" | "refusals" | "hasProgramFailed"> | undefined {
    return this.stopping ? undefined : this.replica?.commitLog;
  }

  /** The proven age of the entries up to an index, or else of the program's state up to its `agePosition`. */
  ageOf(position: number): Micros {
    return this.replica?.ages.ageOf(position) ?? 0;
  }

  /** See `Replica.pendingCommands`. */
  pendingCommands(): readonly Uint8Array[] | undefined {
    return this.replica?.pendingCommands();
  }

  /** The term of an applied entry. */
  termAt(index: number): number {
    return this.live.runner.raft.termAt(index) ?? 0;
  }

  get term(): number {
    return this.replica?.runner.raft.view.term ?? 0;
  }

  /** Whether the log is left with the space that it has preallocated. */
  get isDiskFull(): boolean {
    return (this.replica?.diskSpace.clientBytes() ?? Number.MAX_SAFE_INTEGER) !== Number.MAX_SAFE_INTEGER;
  }

  get leader(): NodeId | "" {
    return this.replica?.runner.raft.view.leader ?? "";
  }

  /** See `RaftView.confirmedAt`. It counts once the leader has applied its predecessors' entries, which may end a lease. */
  get confirmedAt(): Micros {
    const { replica } = this;
    if (replica?.leadership.admission === undefined) return Number.NEGATIVE_INFINITY;
    return replica.runner.raft.view.confirmedAt;
  }

  /** The cluster that this directory belongs to; "" while it is not known. */
  get cluster(): string {
    return this.replica?.identities.cluster ?? "";
  }

  /** False for a directory that the group was bootstrapped with. */
  get mayBeRestored(): boolean {
    return this.replica?.opened.identity.voters.length === 0;
  }

  get directoryId(): string {
    return this.replica?.identities.directoryId ?? "";
  }

  get nodes(): readonly PeerAddress[] {
    return this.addresses.nodes;
  }

  addressOf(node: NodeId | ""): string {
    return this.addresses.addressOf(node);
  }

  fallbackAddresses(node: NodeId): readonly string[] {
    return this.addresses.fallbacks(node);
  }

  /** Undefined until the log is open. */
  roster(): Roster | undefined {
    if (this.replica === undefined) return undefined;
    const { commitLog, opened } = this.replica;
    const lagMax = this.config.limits.uncommittedEntriesMax;
    return rosterOf(commitLog.members, opened.staticVoters, opened.raft.view, lagMax);
  }

  status(): GroupStatus {
    return groupStatus({
      ...this.at,
      processId: this.config.processId,
      voters: sortedVoters(this.replica?.opened.staticVoters ?? this.groupConfig.peers),
      ...this.health.status,
      ...partsOf(this.replica),
    });
  }

  // ---- Links

  hello(): Hello {
    return this.live.identities.hello();
  }

  announcing(): boolean {
    const { stage } = this.live.identities;
    return stage === "empty" || stage === "adopted";
  }

  onHello(hello: Hello): Refusal | undefined {
    if (this.stopping) return undefined;
    this.loneStart?.heard(hello);
    return this.claims.heard(hello, this.live.identities.heard(hello));
  }

  frame(hello: Hello, type: GroupFrameType, reader: ByteReader): void {
    if (this.stopping || this.health.state === "failed") return;
    // Ignore frames from another directory with the same node name.
    if (!this.live.identities.isLatest(hello)) return;
    if (!this.claims.admitsFrame()) return;
    this.messages.dispatch(this.live, hello.from, type, reader);
  }

  peerUp(peer: NodeId): void {
    this.live.runner.step({ type: "peer-up", now: this.now, peer });
  }

  roundTrip(peer: NodeId, span: Micros): void {
    this.live.runner.step({ type: "round-trip", now: this.now, peer, span });
  }

  peerLost(peer: NodeId): void {
    if (!this.stopping) this.live.runner.step({ type: "peer-lost", now: this.now, peer });
  }

  refusedBy(peer: NodeId, refusal: Refusal): void {
    this.replica?.identities.duplicates.refused(peer, refusal.message);
    this.ports.trace.emit({ kind: "peer", ...this.at, peer, change: "refused", reason: refusal.message });
    this.claims.refusedBy(peer, refusal);
  }

  refused(peer: string, refusal: Refusal): void {
    this.ports.trace.emit({ kind: "refuse", ...this.at, code: refusal.code, peer });
    // The operator needs the reason on this side too.
    if (refusal.code === "wrong-version")
      this.ports.trace.emit({
        kind: "peer",
        ...this.at,
        peer: peer as NodeId,
        change: "refused",
        reason: refusal.message,
      });
  }

  surplus(peer: NodeId | "", reason: string): void {
    this.ports.trace.emit({ kind: "peer", ...this.at, peer, change: "surplus", reason });
  }
}
