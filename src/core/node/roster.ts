import type { NodeId } from "../base/brand.ts";
import type { EntryContent } from "../base/entry.ts";
import type { FaultCode } from "../base/errors.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import { millisecond } from "../base/units.ts";
import { changeContent } from "../commitlog/group-entry.ts";
import type { MemberStatus } from "../commitlog/protocol.ts";
import type { Clock } from "../io/clock.ts";
import type { Member, MembersChange } from "../raft/members.ts";
import type { RaftView } from "../raft/view.ts";
import { trimmedFormatVersion } from "../storage/format.ts";
import { withAddresses } from "./address-book.ts";
import { CommitTimes } from "./commit-times.ts";
import type { PeerAddress } from "./config.ts";
import type { Answering, MembersView } from "./member-step.ts";
import { changedMembers, nextMembers, whyNoVote } from "./member-step.ts";
import type { Membership } from "./membership.ts";

export interface RosterOptions {
  readonly self: NodeId;
  /** The static configuration, sorted. It defines the members until the log does. */
  readonly configured: readonly PeerAddress[];
  readonly clock: Clock;
  readonly view: RaftView;
  readonly membership: Membership;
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
  leads(): boolean;
  /** Appends a configuration entry. Calls `done` once it is applied. */
  propose(content: EntryContent, done: Done<unknown>): void;
  /** Transfers leadership. */
  transfer(to: NodeId, done: (code: FaultCode | "ok") => void): void;
}

/** How often the leader checks learners and pending membership requests. */
const lookInterval: Micros = 100 * millisecond;

/**
 * Runs membership changes on the leader, one at a time. It promotes a learner to voter once it has caught up,
 * and it adds and removes nodes on request (dissertation §4.1, §4.2.1). Membership entries need format
 * version 2, so the first one waits until every member has announced support for it.
 */
export class Roster {
  private readonly options: RosterOptions;
  private readonly commits = new CommitTimes();
  private armed = false;
  /** The group is being upgraded to the format that membership entries need. */
  private switching = false;
  private stopped = false;

  constructor(options: RosterOptions) {
    this.options = options;
  }

  /** Schedules a check. Called when a peer sends a hello or this node's role changes. */
  wake(): void {
    if (this.armed || this.stopped || this.options.view.role !== "leader" || !this.isSomebodyOut()) return;
    this.armed = true;
    const { clock } = this.options;
    clock.at(clock.monotonic() + lookInterval, () => {
      this.armed = false;
      this.look();
      this.wake();
    });
  }

  /** Whether some member's responding directory is not a voter. */
  private isSomebodyOut(): boolean {
    const { membership, self } = this.options;
    return this.members().some(({ node, directory }) => {
      const hello = node === self ? undefined : membership.latest(node);
      return hello !== undefined && hello.stage !== "empty" && hello.incarnation !== directory;
    });
  }

  private look(): void {
    const { clock, leads, view } = this.options;
    if (this.stopped || !leads()) return;
    this.commits.note(clock.monotonic(), view.commitIndex);
    const next = nextMembers(this.seen());
    if (next === undefined) return;
    // If the proposal is rejected, the next periodic check tries again.
    this.propose(next, (error) => error ?? clock.soon(() => this.look()));
  }

  /** The latest configuration in the log. */
  private members(): readonly Member[] {
    return this.orConfigured(this.options.view.members);
  }

  /**
   * Until the log has a configuration, uses the static one with the directory ids pinned at first contact.
   */
  private orConfigured(listed: readonly Member[] | undefined): readonly Member[] {
    const { configured, membership, self } = this.options;
    if (listed !== undefined) return withAddresses(listed, configured);
    return configured.map(({ node, address }) => {
      const directory = node === self ? membership.incarnation : (membership.pinned(node) ?? "");
      return { node, address, directory };
    });
  }

  private seen(): MembersView {
    const { self, clock, view, membership, lagMax } = this.options;
    const atLeast = Math.min(
      view.commitIndex - lagMax,
      this.commits.lately(clock.monotonic()) ?? Number.POSITIVE_INFINITY,
    );
    const answers = new Map<NodeId, Answering>();
    const refusals = new Map<NodeId, string>();
    const members = this.members();
    for (const { node } of members) {
      const refusal = membership.lives.refusalBy(node);
      if (refusal !== undefined) refusals.set(node, refusal);
      const hello = membership.latest(node);
      if (hello === undefined || hello.stage === "empty" || node === self) continue;
      const progress = view.progress(node);
      const held = progress?.vouchedIndex ?? -1;
      answers.set(node, {
        directory: hello.incarnation,
        live: progress?.active === true,
        caughtUp: held >= view.membersIndex && held >= atLeast,
        rival: membership.lives.rivalOf(node, hello.incarnation),
      });
    }
    return { self, members, answers, refusals };
  }

  /**
   * Proposes the configuration, or first the format upgrade that it needs.
   * @param done is called once the entry is committed or rejected.
   * @returns whether anything was proposed.
   */
  private propose(members: readonly Member[], done: (error: Error | undefined) => void): boolean {
    const { groupFormat, membership } = this.options;
    const isRead = groupFormat() >= trimmedFormatVersion;
    // Wait until our own directory has the new version too, so that older builds refuse to open it.
    if (isRead && membership.format < trimmedFormatVersion) return false;
    if (!isRead && (this.switching || !membership.allRead(trimmedFormatVersion))) return false;
    this.switching = !isRead;
    const format = { kind: "format", version: trimmedFormatVersion } as const;
    // Raft rejects a configuration while the previous one is uncommitted.
    this.options.propose(changeContent(isRead ? { kind: "members", members } : format), (error) => {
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
    const { applied, membership, self, view } = this.options;
    const seen = this.seen();
    const leads = view.role === "leader";
    return this.orConfigured(applied()).map((member) => {
      const { node } = member;
      const answers = node === self ? membership.incarnation : (membership.latest(node)?.incarnation ?? "");
      const held = node === self ? view.lastIndex : (view.progress(node)?.vouchedIndex ?? -1);
      const lag = leads && held >= 0 ? view.lastIndex - held : -1;
      const out = member.directory === answers ? "" : "its directory is not a voter";
      const reason = leads ? whyNoVote(seen, member) : this.tells ? out : "";
      return { ...member, answers, lag, reason: reason === "" ? "" : (this.tooOld() ?? reason) };
    });
  }

  /** Names the nodes that must be upgraded before the membership can change; undefined if there are none. */
  private tooOld(): string | undefined {
    const older = this.members().filter(({ node }) => this.isOlder(node));
    if (older.length === 0 || this.options.groupFormat() >= trimmedFormatVersion) return undefined;
    const names = older.map(({ node }) => node).join(", ");
    return `membership changes need a newer version on every node: upgrade ${names}`;
  }

  private isOlder(node: NodeId | ""): boolean {
    const hello = node === "" ? undefined : this.options.membership.latest(node);
    return hello !== undefined && hello.versionHigh < trimmedFormatVersion;
  }

  /** Whether this node reports the members' status: as the leader, or because the leader's version cannot. */
  get tells(): boolean {
    const { role, leader } = this.options.view;
    return role === "leader" || (this.isOlder(leader) && this.options.membership.votes);
  }

  /** Applies an operator's change, and reports the members once it is committed. */
  change(change: MembersChange, done: Done<readonly MemberStatus[]>): void {
    // Another leader may still commit what this one has proposed.
    let proposed = false;
    const fail = (code: FaultCode, why: string): void =>
      done(new LogError(code, why, proposed ? { retry: "unknown" } : {}), []);
    const { clock, leads, membership, self, groupFormat } = this.options;
    const look = (): void => {
      if (this.stopped) return fail("stopping", "the node is stopping");
      const tooOld = this.tells ? this.tooOld() : undefined;
      if (tooOld !== undefined) return fail("wrong-version", tooOld);
      if (!leads()) return fail("not-leader", "only the leader changes the membership");
      if (groupFormat() < trimmedFormatVersion && !membership.allRead(trimmedFormatVersion))
        return fail("unavailable", "not all members have confirmed that they support membership changes");
      const seen = this.seen();
      let next: readonly Member[];
      try {
        next = changedMembers(seen, change);
      } catch (error) {
        if (error instanceof LogError) return done(error, []);
        throw error;
      }
      if (next === seen.members)
        return this.options.view.isChanging ? again() : done(undefined, this.status());
      if (change.kind === "remove" && change.node === self) return this.leave(fail);
      if (this.propose(next, again)) proposed = true;
      else again();
    };
    const again = (): void => void clock.at(clock.monotonic() + lookInterval / 5, look);
    look();
  }

  /** A leader does not remove itself: it transfers leadership, and the new leader removes it. */
  private leave(fail: (code: FaultCode, why: string) => void): void {
    const { heir } = this.options.view;
    if (heir === "") return fail("no-quorum", "no other node has caught up enough to take over as leader");
    this.options.transfer(heir, () =>
      fail("not-leader", `${heir} was asked to take over as leader and remove this node`),
    );
  }

  stop(): void {
    this.stopped = true;
  }
}
