import type { GroupId, NodeId } from "../base/brand.ts";
import { bodyOf, type LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import { millisecond } from "../base/units.ts";
import type { Stamp } from "../commitlog/admission.ts";
import { type Restorer, stateBytesOf } from "../commitlog/application.ts";
import type { CommitLog } from "../commitlog/commit-log.ts";
import { type CommitLogLimits, commandsMax } from "../commitlog/limits.ts";
import { nameOf } from "../commitlog/program-name.ts";
import type { MemberStatus } from "../commitlog/protocol.ts";
import { DiskFault, isFull } from "../io/disk.ts";
import { asFault, type Fault } from "../io/faults.ts";
import type { Participation } from "../raft/event.ts";
import type { MembersChange } from "../raft/members.ts";
import { rangeAt } from "../storage/entry-range.ts";
import { Applier } from "./applier.ts";
import { GapRepair } from "./backfill/gap-repair.ts";
import { type GroupConfig, joins, type NodeConfig, sortedVoters } from "./config.ts";
import { DiskSpace } from "./disk-space.ts";
import { EffectRunner } from "./effects.ts";
import { GroupAges } from "./group-ages.ts";
import type { Health } from "./health.ts";
import { Leadership } from "./leadership.ts";
import { MembershipChanger } from "./membership/membership-changer.ts";
import { PeerIdentities } from "./membership/peer-identities.ts";
import type { OpenedGroup } from "./open-group.ts";
import type { PeerLinks } from "./peers/links.ts";
import type { NodePorts } from "./ports.ts";
import { ProgramCheck } from "./program-check.ts";
import { ProgramReads } from "./program-reads.ts";
import { Reads, type Staleness } from "./reads.ts";
import { RetryingDisk } from "./repair/retrying-disk.ts";
import { Scrubber } from "./repair/scrubber.ts";
import type { Replayed } from "./replayed.ts";
import { SliceReader } from "./slice-reader.ts";
import { Checkpoints } from "./snapshot/checkpoints.ts";
import { LogCompactor } from "./snapshot/log-compactor.ts";
import { retentionFor } from "./snapshot/retention.ts";
import { SnapshotTransfer } from "./snapshot/snapshot-transfer.ts";

/** The applier's name as a log reader. Reads for a peer use the peer's name. */
const applierReader = "the applier";

export interface ReplicaOptions {
  readonly config: NodeConfig;
  readonly groupConfig: GroupConfig;
  readonly commitLogLimits: CommitLogLimits;
  readonly ports: NodePorts;
  readonly opened: OpenedGroup;
  readonly commitLog: CommitLog;
  readonly replayed: Replayed;
  readonly health: Health;
  /** The process's peer links. */
  links(): Pick<PeerLinks, "send" | "reached">;
  /** The other members. */
  others(): readonly NodeId[];
  /** Our hello changed, and must be sent to the peers. */
  announce(): void;
  /** The set of peers may have changed. */
  linksChanged(): void;
}

/**
 * An open replica of a group's log. Wires together the store, Raft and its driver, the state machine, and the
 * client calls that wait for them.
 */
export class Replica {
  readonly opened: OpenedGroup;
  readonly runner: EffectRunner;
  readonly diskSpace: DiskSpace;
  readonly identities: PeerIdentities;
  readonly commitLog: CommitLog;
  readonly applier: Applier;
  readonly leadership: Leadership;
  readonly reads: Reads;
  readonly programCheck: ProgramCheck;
  readonly programReads: ProgramReads;
  readonly ages: GroupAges;
  readonly compactor: LogCompactor;
  readonly checkpoints: Checkpoints;
  readonly scrubber: Scrubber;
  readonly snapshotTransfer: SnapshotTransfer;
  readonly gaps: GapRepair;
  readonly membershipChanger: MembershipChanger;
  private readonly options: ReplicaOptions;

  constructor(options: ReplicaOptions) {
    this.options = options;
    this.opened = options.opened;
    this.commitLog = options.commitLog;
    this.runner = this.makeRunner();
    this.diskSpace = new DiskSpace(this.opened.raft, this.opened.store);
    this.identities = this.makeIdentities();
    this.applier = this.makeApplier();
    this.leadership = this.makeLeadership();
    this.reads = this.makeReads();
    this.programCheck = this.makeProgramCheck();
    this.programReads = this.makeProgramReads();
    this.ages = this.makeAges();
    this.compactor = this.makeCompactor();
    this.checkpoints = this.makeCheckpoints();
    this.scrubber = new Scrubber(
      options.ports.clock,
      options.health,
      this.opened,
      () => this.commitLog.start.index,
    );
    this.snapshotTransfer = this.makeSnapshotTransfer();
    this.gaps = this.makeGapRepair();
    this.membershipChanger = this.makeMembershipChanger();
    if (this.opened.recovered.restored.index >= 0 || this.opened.store.start.index >= 0) this.gaps.start();
  }

  private get at(): { readonly node: NodeId; readonly group: GroupId } {
    return { node: this.options.config.self, group: this.options.groupConfig.group };
  }

  private get now(): number {
    return this.options.ports.clock.monotonic();
  }

  private makeRunner(): EffectRunner {
    const { config, health, links, ports } = this.options;
    const { group } = this.at;
    return new EffectRunner({
      ...this.at,
      limits: config.limits,
      ports,
      raft: this.opened.raft,
      store: this.opened.store,
      recovered: this.opened.recovered.meta,
      send: (to, lane, frame, rest) => links().send(to, group, lane, frame, rest),
      isConnectedTo: (peer, directory) => links().reached(peer, group, "control") === directory,
      directoryIdOf: (peer) => this.identities.latestHello(peer)?.directoryId,
      peers: () => this.identities.peers,
      events: {
        committed: (index) => {
          this.opened.store.committed(index);
          this.applier.commit(index);
        },
        proposed: (request, entries) => this.leadership.proposed(request, entries),
        proposeFailed: (request, code) => this.leadership.proposeFailed(request, code),
        readReady: (request, index) => this.reads.ready(request, index),
        readFailed: (request, code) => this.reads.failed(request, code),
        roleChanged: () => {
          this.leadership.roleChanged();
          this.membershipChanger.wake();
          this.programReads.waiting.failAll("unavailable", "the leader has changed during the query's wait");
          ports.clock.soon(() => this.options.groupConfig.application?.roleChanged?.());
        },
        membersChanged: () => this.membersChanged(),
        diverged: (index) => health.diverged(index),
        behind: (peer) => this.snapshotTransfer.provide(peer),
        loaded: (peer) => health.readSucceeded(peer),
        loadFailed: (peer, index, error) => {
          const gap = rangeAt(this.opened.store.gaps, index);
          if (gap === undefined || index <= this.opened.store.start.index)
            health.readFailed(index, error, peer);
          else this.snapshotTransfer.provide(peer, gap.after.index);
        },
      },
    });
  }

  private makeIdentities(): PeerIdentities {
    const { config, groupConfig, health, ports, announce } = this.options;
    const { runner } = this;
    const options = {
      self: config.self,
      group: groupConfig.group,
      voters: sortedVoters(this.opened.staticVoters),
      force: groupConfig.forceBootstrap,
      compatibleWith: config.compatibleWith,
      join: joins(config.self, groupConfig),
      address: groupConfig.peers.find(({ node }) => node === config.self)?.address ?? config.listen,
      log: this.opened.raft.view,
      clock: ports.clock,
      identity: this.opened.identity,
      meta: this.opened.recovered.meta,
      store: this.opened.store,
      savePeers: (peers: PeerIdentities["peers"], saved: () => void): void => runner.savePeers(peers, saved),
      random: ports.random,
      trace: ports.trace,
    };
    return new PeerIdentities(options, {
      stageChanged: (_stage, reason) => health.stageChanged(reason),
      peerChanged: ({ from: peer, directoryId: directory, listed }) => {
        runner.step({ type: "greeted", now: this.now, peer, directory, listed: listed !== undefined });
        this.options.linksChanged();
      },
      heard: () => this.membershipChanger.wake(),
      peerCounts: (peer, counts) => runner.step({ type: "peer-counts", now: this.now, peer, counts }),
      announce,
      conflict: (reason) => health.set("failed", reason),
      failed: (error) => health.diskFailed(error, "identity"),
    });
  }

  private makeApplier(): Applier {
    const { groupConfig, health, ports } = this.options;
    const { trace } = ports;
    const { node, group } = this.at;
    const turnBytesMax = groupConfig.application?.turnBytesMax;
    return new Applier(
      this.commitLog,
      {
        fromWindow: (first, bytes) =>
          this.options.replayed.from(first) ?? this.opened.raft.entriesFrom(first, bytes),
        fromDisk: (first, limit, done) =>
          this.opened.store.read(first, limit, (error, value) => {
            if (error === undefined) health.readSucceeded(applierReader);
            done(error, value);
          }),
      },
      {
        applied: (entries) => {
          if (trace.detailed) trace.emit({ kind: "apply", node, group, entries });
          this.leadership.applied();
          this.compactor.applied();
          this.checkpoints.applied();
          this.reads.applied(this.commitLog.appliedIndex);
          if (this.commitLog.members !== undefined) this.identities.onConfigurationCommitted();
        },
        blocked: (index, error) => health.readFailed(index, error, applierReader),
        programFailed: ({ message }) => health.set("failed", message),
      },
      groupConfig.application === undefined ? Number.POSITIVE_INFINITY : commandsMax,
      turnBytesMax === undefined ? undefined : { turnBytesMax, clock: ports.clock },
    );
  }

  private makeLeadership(): Leadership {
    const { config, ports, commitLogLimits } = this.options;
    const { opened, runner } = this;
    return new Leadership({
      ...this.at,
      ports,
      commitLog: this.commitLog,
      commitLimits: commitLogLimits,
      proposalLimits: config.limits,
      view: opened.raft.view,
      stamp: this.makeStamp(),
      allSupport: (version) => this.identities.allSupport(version),
      admitsAppend: (bytes) => this.diskSpace.admitsAppend(bytes),
      propose: (request, contents) => {
        opened.store.beginBatch();
        runner.step({ type: "propose", now: this.now, request, contents, more: true });
      },
      sendProposed: () => {
        runner.step({ type: "flush", now: this.now });
        opened.store.endBatch();
      },
      termAt: (index) => opened.raft.termAt(index),
    });
  }

  private makeStamp(): Stamp | undefined {
    const { groupConfig, ports } = this.options;
    const stampCommand = groupConfig.application?.stampCommand?.bind(groupConfig.application);
    if (stampCommand === undefined) return undefined;
    return (body) =>
      stampCommand(body, {
        wallMs: Math.floor(ports.clock.wall() / millisecond),
        monotonicMs: Math.floor(this.now / millisecond),
      });
  }

  private makeProgramReads(): ProgramReads {
    const { config, groupConfig, ports } = this.options;
    const { commitLog, opened, reads } = this;
    const fromWindow = (index: number): Uint8Array | undefined => {
      const entry = index <= commitLog.appliedIndex ? opened.raft.entriesFrom(index, 1)?.[0] : undefined;
      return entry?.kind === "data" ? bodyOf(entry) : undefined;
    };
    return new ProgramReads({
      application: groupConfig.application,
      commitLog,
      reads,
      slices: new SliceReader({ reads, fromWindow, cacheBytesMax: config.limits.windowBytesMax / 2 }),
      clock: ports.clock,
      waitingMax: config.limits.tailsMax,
      staleness: () => this.staleness(),
      difference: () => this.programCheck.difference,
    });
  }

  private makeProgramCheck(): ProgramCheck {
    const { groupConfig, links, others, ports } = this.options;
    const { node: self, group } = this.at;
    return new ProgramCheck({
      self,
      group,
      ports,
      own: nameOf(groupConfig.application),
      recorded: () => this.commitLog.programName,
      voters: () => this.opened.raft.view.voters,
      others,
      peers: () => this.identities.greeted(),
      send: (to, frame) => void links().send(to, group, "control", frame),
      isReadyLeader: () => this.leadership.admission !== undefined,
      propose: (content, done) => this.leadership.configure(content, done),
    });
  }

  private makeAges(): GroupAges {
    const { config, groupConfig, health, links, ports } = this.options;
    const { group, directory, keeping, application } = groupConfig;
    return new GroupAges({
      self: this.at.node,
      group,
      ports: { ...ports, disk: new RetryingDisk(ports.disk, ports.clock, config.limits.repairInterval) },
      directory,
      directoryId: this.identities.directoryId,
      interval: keeping?.interval,
      position: () =>
        keeping?.ageMax === undefined ? application?.agePosition?.() : this.commitLog.appliedIndex,
      voters: () => this.opened.raft.view.voters,
      peers: () => this.identities.greeted(),
      send: (to, frame) => links().send(to, group, "control", frame),
      mayWrite: () => health.state !== "failed",
      writeFailed: (fault) => {
        if (fault instanceof DiskFault && !isFull(fault)) this.opened.store.fail(fault, "write ages");
      },
    });
  }

  private makeCompactor(): LogCompactor {
    const { config, groupConfig, ports } = this.options;
    const { application } = groupConfig;
    const { leadership, identities, opened } = this;
    return new LogCompactor({
      clock: ports.clock,
      retention: retentionFor(application, groupConfig.keeping, config.limits.segmentBytes),
      stateBytes: () => stateBytesOf(application),
      ageOf: (index) => this.ages.ageOf(index),
      neededFrom: (starts, outlook) =>
        application?.needsWholeLog === true
          ? 0
          : (application?.neededFrom?.(starts, outlook) ?? Number.POSITIVE_INFINITY),
      commitLog: this.commitLog,
      store: opened.store,
      isReadyLeader: () => leadership.admission !== undefined,
      propose: (content, done) => leadership.configure(content, done),
      ignoreCorruptionUpTo: (end) => this.ignoreCorruptionUpTo(end),
      pinnedSnapshot: () => this.snapshotTransfer.pinned,
      failed: (error) => {
        const fault = this.checkSnapshotError(error);
        ports.tasks?.record("snapshot", fault, this);
      },
      cancelCheckpoint: () => this.checkpoints.cancel(),
      notify: (change, index) => {
        ports.trace.emit({ kind: "snapshot", ...this.at, change, index });
        if (change === "written") ports.tasks?.record("snapshot", undefined, this);
      },
      startMoved: ({ index }) => {
        ports.trace.emit({ kind: "start", ...this.at, first: index + 1 });
        this.snapshotTransfer.checkBase();
        this.gaps.start();
      },
      format: () => identities.format,
      allSupport: (version) => identities.allSupport(version),
      saveFormat: (version, refused) => identities.saveFormat(version, refused),
    });
  }

  private makeCheckpoints(): Checkpoints {
    return new Checkpoints({
      bytes: this.options.config.limits.checkpointBytes,
      clock: this.options.ports.clock,
      commitLog: this.commitLog,
      opened: this.opened,
      isSnapshotInProgress: () => this.compactor.isWriting,
      failed: (error) => {
        const fault = this.checkSnapshotError(error);
        this.options.ports.tasks?.count("checkpoint", fault);
      },
    });
  }

  private makeMembershipChanger(): MembershipChanger {
    const { config, groupConfig, ports } = this.options;
    const { commitLog, leadership, identities, opened, runner } = this;
    return new MembershipChanger({
      self: config.self,
      configured: [...opened.staticVoters].sort((a, b) => (a.node < b.node ? -1 : 1)),
      observers: groupConfig.observers ?? [],
      clock: ports.clock,
      view: opened.raft.view,
      identities,
      lagMax: config.limits.messageEntriesMax,
      applied: () => commitLog.members?.members,
      groupFormat: () => commitLog.format,
      isLeader: () => leadership.admission !== undefined,
      propose: (content, done) => leadership.configure(content, done),
      transfer: (to, done) => runner.transfer(to, done),
      checkRemoval: (node) => this.gaps.checkRemoval(node),
    });
  }

  private makeGapRepair(): GapRepair {
    const { health, links } = this.options;
    const { group } = this.at;
    return new GapRepair({
      ...this.options,
      group,
      snapshotTransfer: this.snapshotTransfer,
      base: () => this.compactor.base,
      latestHello: (node) => this.identities.latestHello(node),
      send: (to, frame) => links().send(to, group, "bulk", frame),
      mayWrite: () => health.state !== "failed",
      writeFailed: (error) => void this.checkSnapshotError(error),
      propose: (content, done) => this.leadership.configure(content, done),
    });
  }

  /** Adopts the log's new configuration. */
  private membersChanged(): void {
    this.identities.onConfigurationChanged();
    this.options.health.votesChanged(this.refusal?.message);
    this.options.linksChanged();
  }

  private makeSnapshotTransfer(): SnapshotTransfer {
    const { config, links, ports } = this.options;
    const { group } = this.at;
    return new SnapshotTransfer({
      tasks: this.options.ports.tasks,
      group,
      clock: ports.clock,
      store: this.opened.store,
      chunkBytesMax: config.limits.messageBytesMax,
      base: () => this.compactor.offered,
      takeSnapshot: (index) => this.compactor.takeSnapshot(index),
      appliedIndex: () => this.commitLog.appliedIndex,
      startIndex: () => this.commitLog.start.index,
      others: this.options.others,
      term: () => this.opened.raft.view.term,
      send: (to, frame) => void links().send(to, group, "bulk", frame),
      failed: (error) => {
        const fault = this.checkSnapshotError(error);
        this.options.ports.tasks?.count("snapshot-transfer", fault);
      },
      ignoreCorruptionUpTo: (end) => this.ignoreCorruptionUpTo(end),
      commitIndexes: () => ({
        own: this.opened.raft.view.commitIndex,
        group: this.opened.raft.view.knownCommit,
      }),
      keepRetained: (sender, end) => this.gaps.keepRetained(sender, end),
      holdingsRequested: (peer) => this.gaps.completeness.answer(peer),
      offered: (peer, index) => this.gaps.backfill.offered(peer, index),
      restorer: () => this.commitLog.restorer(),
      arrived: (snapshot, restorer) => this.restore(snapshot.end, restorer),
    });
  }

  /** A sole member has no peer to repair its records from. Those that its latest snapshot covers become gaps. */
  skipIrreparable(): void {
    const end = this.opened.store.snapshots.all.at(-1)?.end;
    if (end !== undefined && end.index <= this.commitLog.appliedIndex && this.options.others().length === 0)
      this.ignoreCorruptionUpTo(end);
  }

  /** The entries up to `end` are trimmed or covered by a snapshot. Retained ones that are corrupt become gaps. */
  private ignoreCorruptionUpTo(end: LogEnd): void {
    const { store } = this.opened;
    const corruptIndexes = store.corruptIndexes();
    store.ignoreCorruptionUpTo(end);
    this.gaps.start();
    for (const { first: from, last } of corruptIndexes) {
      const to = Math.min(last, end.index);
      if (from <= to) this.options.ports.trace.emit({ kind: "damage", ...this.at, from, to, change: "cut" });
    }
  }

  /** A full disk may recover, and a corrupt snapshot is fetched again. Any other disk error fails the log. */
  private checkSnapshotError(error: Error): Fault {
    if (error instanceof DiskFault && !isFull(error)) this.opened.store.fail(error, "write snapshot");
    return asFault(error);
  }

  /** Replaces the state with a leader's snapshot that is already on disk. */
  private restore(end: LogEnd, restorer: Restorer): void {
    if (this.opened.raft.view.role === "leader") return;
    try {
      restorer.install();
    } catch (error) {
      if (!(error instanceof LogError && error.code === "program-failed")) throw error;
      this.applier.stop();
      return this.options.health.set("failed", error.message);
    }
    const { members } = this.commitLog;
    this.runner.step({ type: "restored", now: this.now, end, ...(members !== undefined && { members }) });
    this.ignoreCorruptionUpTo(end);
    this.compactor.applied();
    this.reads.applied(this.commitLog.appliedIndex);
    this.programReads.waiting.wakeAll();
    this.applier.retry();
  }

  private makeReads(): Reads {
    const { config, health, ports } = this.options;
    const { commitLog, opened } = this;
    return new Reads({
      clock: ports.clock,
      tailsMax: config.limits.tailsMax,
      readsMax: config.limits.pendingReadsMax,
      staleness: () => this.staleness(),
      get appliedIndex() {
        return commitLog.appliedIndex;
      },
      get firstIndex() {
        return commitLog.start.index + 1;
      },
      get lastDeletedDataIndex() {
        return commitLog.lastDeletedDataIndex;
      },
      onPeakTails: (count) => {
        const { trace } = ports;
        if (trace.detailed) trace.emit({ kind: "backlog", ...this.at, what: "tails", size: count, last: 1 });
      },
      confirm: (request) => this.runner.step({ type: "read", now: this.now, request }),
      fromWindow: (first, bytes) => opened.raft.entriesFrom(first, bytes),
      fromDisk: (first, limit, done) =>
        opened.store.read(first, limit, (error, value) => {
          if (error === undefined) return done(error, value);
          const gapFault = this.gaps.completeness.readFault(first);
          if (gapFault === undefined) health.readFailed(first, error, "");
          done(gapFault ?? error, value);
        }),
      manyFromDisk: (indexes, bytesMax, done) =>
        opened.store.readMany(indexes, bytesMax, (error, outcomes = []) => {
          const at = outcomes.findIndex((outcome) => outcome instanceof Error);
          const failure = outcomes[at];
          if (failure instanceof Error && !rangeAt(opened.store.gaps, indexes[at] as number))
            health.readFailed(indexes[at] as number, failure, "");
          done(error, outcomes);
        }),
    });
  }

  /** Why clients are rejected: a removed node receives no new entries. */
  get refusal(): LogError | undefined {
    const { node, group } = this.at;
    const { members } = this.opened.raft.view;
    if (members === undefined || members.some((member) => member.node === node)) return undefined;
    return new LogError("unavailable", `node ${node} was removed from group ${group}`);
  }

  /** The first corrupt record bounds what the node may acknowledge. */
  participate(participation: Participation): void {
    const firstCorrupt = this.opened.store.corruptIndexes()[0];
    const intactTo = firstCorrupt === undefined ? Number.POSITIVE_INFINITY : firstCorrupt.first - 1;
    this.runner.step({ type: "participation", now: this.now, participation, intactTo });
    if (this.options.health.state !== "failed") return;
    this.reads.nodeFailed();
    this.programReads.waiting.failAll("unavailable", "this node has failed");
  }

  /** A wiped node still receives new entries. A corrupt one may be unable to apply them. */
  private staleness(): Staleness | undefined {
    const { state, reason } = this.options.health;
    if (state === "failed" || state === "damaged") {
      return { why: `the node is ${state} (${reason})`, permanent: state === "failed" };
    }
    const { view } = this.opened.raft;
    if (view.leader === "") return { why: "it has no leader", permanent: false };
    const { self, limits } = this.options.config;
    if (view.leader === self) return undefined;
    const missing = view.knownCommit - this.commitLog.appliedIndex;
    if (missing > limits.uncommittedEntriesMax)
      return { why: `it is still ${missing} entries behind`, permanent: true };
    if (!this.diskSpace.isShort) return undefined;
    return { why: "its disk is full, so it accepts no new entries", permanent: true };
  }

  /** The commands that a leader will apply before any that it accepts now; undefined if they are not all known. */
  pendingCommands(): readonly Uint8Array[] | undefined {
    const { leadership, opened, commitLog } = this;
    const entries = opened.raft.entriesFrom(commitLog.appliedIndex + 1, Number.MAX_SAFE_INTEGER);
    if (leadership.admission === undefined || entries === undefined) return undefined;
    return [...entries.filter(({ kind }) => kind === "data").map(bodyOf), ...leadership.unproposedBodies];
  }

  reportMembers(change: MembersChange | undefined, done: Done<readonly MemberStatus[]>): void {
    if (change !== undefined) return this.membershipChanger.change(change, done);
    // A follower may have missed the latest configuration.
    if (this.opened.raft.view.role === "leader") done(undefined, this.membershipChanger.status());
    else done(new LogError("not-leader", "only the leader reports the status of the members"), []);
  }

  /** Completes all pending calls, then closes the log. No method may be called afterwards. */
  close(done: () => void): void {
    this.applier.stop();
    this.leadership.stop();
    this.reads.stop();
    this.programReads.stop();
    this.programCheck.stop();
    this.membershipChanger.stop();
    this.runner.stop();
    this.scrubber.stop();
    const derived = this.options.groupConfig.application?.derived;
    const closed = derived === undefined ? done : (): void => derived.close(done);
    const close = (): void =>
      this.gaps.stop(() => this.snapshotTransfer.stop(() => this.opened.store.close(closed)));
    this.checkpoints.stop(() => this.compactor.stop(() => this.ages.stop(close)));
  }
}
