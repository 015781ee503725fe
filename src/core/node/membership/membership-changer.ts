import type { NodeId } from "../../base/brand.ts";
import type { EntryContent } from "../../base/entry.ts";
import { type FaultCode, LogError } from "../../base/errors.ts";
import { formatUnconfirmed } from "../../base/releases.ts";
import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import { changeContent } from "../../commitlog/group-entry.ts";
import type { MemberStatus } from "../../commitlog/protocol.ts";
import type { Clock } from "../../io/clock.ts";
import { asFault, rethrowBug } from "../../io/faults.ts";
import { pause } from "../../io/pause.ts";
import type { Member, MembersChange } from "../../raft/members.ts";
import type { RaftView } from "../../raft/view.ts";
import { trimmedFormatVersion } from "../../storage/format/format.ts";
import type { PeerAddress } from "../config.ts";
import { withAddresses } from "../peers/address-book.ts";
import type { Hello } from "../peers/peer-frame.ts";
import { CommitTimes } from "./commit-times.ts";
import {
  changedMembers,
  type MemberContact,
  type MembersView,
  nextMembers,
  whyNoVote,
  withNextObserver,
  withoutVoteOf,
} from "./member-step.ts";
import type { PeerIdentities } from "./peer-identities.ts";

export interface MembershipChangerOptions {
  readonly self: NodeId;
  /** The static configuration, sorted. It defines the members until the log does. */
  readonly configured: readonly PeerAddress[];
  /** The observers of the static configuration. */
  readonly observers: readonly PeerAddress[];
  readonly clock: Clock;
  readonly view: RaftView;
  readonly identities: PeerIdentities;
  /**
   * A learner has caught up if it lacks at most this many committed entries, or only those committed a moment
   * ago.
   */
  readonly lagMax: number;
  /** The members as of the last applied entry; undefined until the log has a configuration. */
  applied(): readonly Member[] | undefined;
  /** The group's committed format version. */
  groupFormat(): number;
  /** Whether this node leads, and has applied the whole log. */
  isLeader(): boolean;
  /** Appends a configuration entry. Calls `done` once it is applied. */
  propose(content: EntryContent, done: Done<unknown>): void;
  /** Throws a `LogError` if the other voters have too few copies of a retained entry. */
  checkRemoval(node: NodeId): Task<void>;
  /** Transfers leadership. */
  transfer(to: NodeId, done: (code: FaultCode | "ok") => void): void;
}

/** Why an operator's change ends at this node. */
interface Refusal {
  readonly code: FaultCode;
  readonly why: string;
}

/** How often the leader checks learners. */
const checkInterval: Micros = 100 * millisecond;
/** The pause between two steps of an operator's change. */
const changeRetryInterval: Micros = 20 * millisecond;
/** A transfer pauses appends, so one that fails is not repeated at once. */
const resignInterval: Micros = 3 * second;

/** Only an observer is missing from its own list of voters. So no leader promotes it, whatever the leader's file says. */
function isFromObserver({ from, voters }: Hello): boolean {
  return !voters.includes(from);
}

/**
 * Runs membership changes on the leader, one at a time. It promotes a learner to voter once it has caught up,
 * demotes a voter that is configured as an observer, and adds and removes nodes on request (dissertation §4.1,
 * §4.2.1). Membership entries need format version 2, so the group switches to it before the first one.
 */
export class MembershipChanger {
  private readonly options: MembershipChangerOptions;
  private readonly commits = new CommitTimes();
  private armed = false;
  /** The group is being upgraded to the format that membership entries need. */
  private switching = false;
  private stopped = false;
  private resignAt: Micros = 0;

  constructor(options: MembershipChangerOptions) {
    this.options = options;
  }

  /** Schedules a check. Called when a peer sends a hello or this node's role changes. */
  wake(): void {
    if (this.armed || this.stopped || this.options.view.role !== "leader" || !this.hasWork()) return;
    this.armed = true;
    const { clock } = this.options;
    clock.at(clock.monotonic() + checkInterval, () => {
      this.armed = false;
      this.check();
      this.wake();
    });
  }

  /** Whether an observer is missing or has a vote, or some member's responding directory is waiting for its vote. */
  private hasWork(): boolean {
    const { identities, self, observers } = this.options;
    const members = this.members();
    if (identities.isObserving || withNextObserver(members, observers) !== undefined) return true;
    return members.some(({ node, directory }) => {
      const hello = node === self ? undefined : identities.latestHello(node);
      if (hello === undefined || hello.stage === "empty") return false;
      return directory !== (isFromObserver(hello) ? "" : hello.directoryId);
    });
  }

  private check(): void {
    const { clock, isLeader, view } = this.options;
    if (this.stopped || !isLeader()) return;
    this.commits.record(clock.monotonic(), view.commitIndex);
    const next = nextMembers(this.membersView()) ?? withNextObserver(this.members(), this.options.observers);
    if (next === undefined) return this.resignIfObserver();
    // If the proposal is rejected, the next periodic check tries again.
    this.propose(next, (error) => error ?? clock.soon(() => this.check()));
  }

  /** A leader does not demote itself: it transfers leadership, and the new leader demotes it. */
  private resignIfObserver(): void {
    const { clock, configured, identities, self, view } = this.options;
    const { bestTransferee } = view;
    if (!identities.isObserving || bestTransferee === "" || clock.monotonic() < this.resignAt) return;
    const configuredVoters = configured.map(({ node }) => node);
    if (withoutVoteOf(this.membersView(), self, configuredVoters) === undefined) return;
    this.resignAt = clock.monotonic() + resignInterval;
    // If the transfer fails, a later check tries again.
    this.options.transfer(bestTransferee, () => undefined);
  }

  /** The latest configuration in the log. */
  private members(): readonly Member[] {
    return this.orConfigured(this.options.view.members);
  }

  /**
   * Until the log has a configuration, uses the static one with the directory ids pinned at first contact.
   */
  private orConfigured(listed: readonly Member[] | undefined): readonly Member[] {
    const { configured, identities, self } = this.options;
    if (listed !== undefined) return withAddresses(listed, configured);
    return configured.map(({ node, address }) => {
      const directory = node === self ? identities.directoryId : (identities.pinned(node) ?? "");
      return { node, address, directory };
    });
  }

  private membersView(): MembersView {
    const { self, clock, view, identities, lagMax } = this.options;
    const atLeast = Math.min(
      view.commitIndex - lagMax,
      this.commits.recentCommitIndex(clock.monotonic()) ?? Number.POSITIVE_INFINITY,
    );
    const contacts = new Map<NodeId, MemberContact>();
    const refusals = new Map<NodeId, string>();
    const members = this.members();
    for (const { node } of members) {
      const refusal = identities.duplicates.refusalBy(node);
      if (refusal !== undefined) refusals.set(node, refusal);
      const hello = identities.latestHello(node);
      if (hello === undefined || hello.stage === "empty" || node === self) continue;
      const progress = view.progress(node);
      const ackedIndex = progress?.lastAckedIndex ?? -1;
      contacts.set(node, {
        directory: hello.directoryId,
        live: progress?.active === true,
        caughtUp: ackedIndex >= view.membersIndex && ackedIndex >= atLeast,
        isObserver: isFromObserver(hello),
        configuredVoters: hello.voters,
        duplicate: identities.duplicates.duplicateOf(node, hello.directoryId),
      });
    }
    return { self, members, contacts, refusals };
  }

  /**
   * Proposes the configuration, or first the format upgrade that it needs.
   * @param done is called once the entry is committed or rejected.
   * @returns whether anything was proposed.
   */
  private propose(members: readonly Member[], done: (error: Error | undefined) => void): boolean {
    const { groupFormat, identities } = this.options;
    const isUpgraded = groupFormat() >= trimmedFormatVersion;
    // Wait until our own directory has the new version too, so that older builds refuse to open it.
    if (isUpgraded && identities.format < trimmedFormatVersion) return false;
    if (!isUpgraded && (this.switching || !identities.allSupport(trimmedFormatVersion))) return false;
    this.switching = !isUpgraded;
    const format = { kind: "format", version: trimmedFormatVersion } as const;
    // Raft rejects a configuration while the previous one is uncommitted.
    this.options.propose(changeContent(isUpgraded ? { kind: "members", members } : format), (error) => {
      this.switching = false;
      done(error);
    });
    return true;
  }

  // ---- For operators

  /**
   * A promotion is shown only once it is committed: until then, a majority of the old voters is still needed.
   */
  status(): readonly MemberStatus[] {
    const { applied, identities, self, view } = this.options;
    const membersView = this.membersView();
    const isLeader = view.role === "leader";
    return this.orConfigured(applied()).map((member) => {
      const { node } = member;
      const answers =
        node === self ? identities.directoryId : (identities.latestHello(node)?.directoryId ?? "");
      const ackedIndex = node === self ? view.lastIndex : (view.progress(node)?.lastAckedIndex ?? -1);
      const lag = isLeader && ackedIndex >= 0 ? view.lastIndex - ackedIndex : -1;
      return { ...member, answers, lag, reason: isLeader ? whyNoVote(membersView, member) : "" };
    });
  }

  /** Applies an operator's change, and reports the members once it is committed. */
  change(change: MembersChange, done: Done<readonly MemberStatus[]>): void {
    runTask(this.runChange(change), (error, status) => {
      rethrowBug(error);
      done(error, status ?? []);
    });
  }

  /** Takes one step at a time, and plans again after each: the leader or the members may have changed meanwhile. */
  private *runChange(change: MembersChange): Task<readonly MemberStatus[]> {
    let hasProposed = false;
    let hasEnoughCopies = change.kind !== "remove";
    // Another leader may still commit what this one has proposed.
    const errorOf = ({ code, why }: Refusal): LogError =>
      new LogError(code, why, hasProposed ? { retry: "unknown" } : {});
    for (;;) {
      const refusal = this.refusalOf(change);
      if (refusal !== undefined) throw errorOf(refusal);
      const plan = this.plan(change);
      if (plan === "committed") return this.status();
      if (plan !== "wait") {
        if (!hasEnoughCopies) {
          hasEnoughCopies = yield* this.checkCopies(change.node);
          continue;
        }
        if (change.kind === "remove" && change.node === this.options.self)
          throw errorOf(yield* this.transferAndLeave());
        if (yield* this.proposeAndWait(plan)) hasProposed = true;
      }
      yield* pause(this.options.clock, changeRetryInterval);
    }
  }

  /** Why this node cannot make the change; undefined if it can. */
  private refusalOf(change: MembersChange): Refusal | undefined {
    const { isLeader, identities, groupFormat, observers } = this.options;
    if (this.stopped) return { code: "stopping", why: "the node is stopping" };
    if (!isLeader()) return { code: "not-leader", why: "only the leader changes the membership" };
    if (groupFormat() < trimmedFormatVersion && !identities.allSupport(trimmedFormatVersion))
      return { code: "unavailable", why: formatUnconfirmed };
    if (change.kind === "remove" && observers.some(({ node }) => node === change.node)) {
      const cause = `the leader's configuration lists ${change.node} as an observer, so it would be added again`;
      return {
        code: "bad-configuration",
        why: `${cause}. Remove it from the voters' files and restart them first`,
      };
    }
    return undefined;
  }

  /** @returns the members to propose, unless the log has them or they are not known yet. @throws LogError */
  private plan(change: MembersChange): readonly Member[] | "committed" | "wait" {
    const membersView = this.membersView();
    try {
      const next = changedMembers(membersView, change);
      if (next !== membersView.members) return next;
      return this.options.view.isChanging ? "wait" : "committed";
    } catch (error) {
      if (error instanceof LogError && error.code === "no-quorum" && this.awaitsFirstResponse())
        return "wait";
      throw error;
    }
  }

  /** @returns false if this node has stopped leading, which the caller reports instead. @throws as `checkRemoval`. */
  private *checkCopies(node: NodeId): Task<boolean> {
    try {
      yield* this.options.checkRemoval(node);
      return true;
    } catch (error) {
      const fault = asFault(error);
      if (this.stopped || !this.options.isLeader()) return false;
      throw fault;
    }
  }

  /** Waits until the entry is committed or rejected. @returns whether anything was proposed. */
  private proposeAndWait(members: readonly Member[]): Task<boolean> {
    return wait<boolean>((done) => {
      if (!this.propose(members, () => done(undefined, true))) done(undefined, false);
    });
  }

  /** A new leader does not know yet which members are reachable. */
  private awaitsFirstResponse(): boolean {
    return this.members().some(({ node }) => this.options.view.progress(node)?.isAwaited === true);
  }

  /** A leader does not remove itself: it transfers leadership, and the new leader removes it. */
  private *transferAndLeave(): Task<Refusal> {
    const { bestTransferee: transferee } = this.options.view;
    if (transferee === "")
      return { code: "no-quorum", why: "no other node has caught up enough to take over as leader" };
    yield* wait<void>((done) => this.options.transfer(transferee, () => done(undefined, undefined)));
    return { code: "not-leader", why: `${transferee} was asked to take over as leader and remove this node` };
  }

  stop(): void {
    this.stopped = true;
  }
}
