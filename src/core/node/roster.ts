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
  /** Those of the configuration, sorted: the members until the log names them. */
  readonly configured: readonly PeerAddress[];
  readonly clock: Clock;
  readonly view: RaftView;
  readonly membership: Membership;
  /** A directory that lacks no more committed entries than this has caught up, or no more than were committed within a moment. */
  readonly lagMax: number;
  /** The members as of the last applied entry; undefined while the log names nobody. */
  applied(): readonly Member[] | undefined;
  /** The version of the formats that a committed entry has switched the group to. */
  groupFormat(): number;
  /** Whether this node leads, and has applied the whole log. */
  leads(): boolean;
  /** Appends an entry of the group's own; told once it is applied. */
  propose(content: EntryContent, done: Done<unknown>): void;
  /** Hands leadership over. */
  transfer(to: NodeId, done: (code: FaultCode | "ok") => void): void;
}

/** How often the leader looks at members whose directory has no vote, and at what an operator waits for. */
const lookInterval: Micros = 100 * millisecond;

/**
 * The leader's care for the members: whoever has caught up gets its vote, and operators' changes are carried out. Entries about the
 * members are of the group's second format, so the first one waits until every member has said that it reads that.
 */
export class Roster {
  private readonly options: RosterOptions;
  private readonly commits = new CommitTimes();
  private armed = false;
  /** The group is being switched to the format that lists of members need. */
  private switching = false;
  private stopped = false;

  constructor(options: RosterOptions) {
    this.options = options;
  }

  /** Something may have come up: a directory answers that has no vote, or this node leads now. */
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

  /** Whether a directory answers that has no vote. */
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
    // What was refused is decided again by the clock.
    this.propose(next, (error) => error ?? clock.soon(() => this.look()));
  }

  /** The latest list in the log. */
  private members(): readonly Member[] {
    return this.orConfigured(this.options.view.members);
  }

  /** Before the first list it is that of the configuration, with the directories of first contact. */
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
   * Proposes the list, or first the format that it needs.
   * @param done is told once that is committed, or was refused.
   * @returns whether there is anything to wait for.
   */
  private propose(members: readonly Member[], done: (error: Error | undefined) => void): boolean {
    const { groupFormat, membership } = this.options;
    const isRead = groupFormat() >= trimmedFormatVersion;
    // Its own directory must tell an older build by name, too.
    if (isRead && membership.format < trimmedFormatVersion) return false;
    if (!isRead && (this.switching || !membership.allRead(trimmedFormatVersion))) return false;
    this.switching = !isRead;
    const format = { kind: "format", version: trimmedFormatVersion } as const;
    // Raft refuses a list as long as the last one is not committed.
    this.options.propose(changeContent(isRead ? { kind: "members", members } : format), (error) => {
      this.switching = false;
      done(error);
    });
    return true;
  }

  // ---- For operators

  /** A vote shows once it is committed: until then a majority of the voters before must answer. */
  status(): readonly MemberStatus[] {
    const { applied, membership, self, view } = this.options;
    const seen = this.seen();
    const leads = view.role === "leader";
    return this.orConfigured(applied()).map((member) => {
      const { node } = member;
      const answers = node === self ? membership.incarnation : (membership.latest(node)?.incarnation ?? "");
      const held = node === self ? view.lastIndex : (view.progress(node)?.vouchedIndex ?? -1);
      const lag = leads && held >= 0 ? view.lastIndex - held : -1;
      const out = member.directory === answers ? "" : "its directory has no vote";
      const reason = leads ? whyNoVote(seen, member) : this.tells ? out : "";
      return { ...member, answers, lag, reason: reason === "" ? "" : (this.tooOld() ?? reason) };
    });
  }

  /** What keeps the members as they are until an operator has upgraded some; undefined when nothing does. */
  private tooOld(): string | undefined {
    const older = this.members().filter(({ node }) => this.isOlder(node));
    if (older.length === 0 || this.options.groupFormat() >= trimmedFormatVersion) return undefined;
    const names = older.map(({ node }) => node).join(", ");
    return `members change once every node runs a build that knows of it: upgrade ${names}`;
  }

  private isOlder(node: NodeId | ""): boolean {
    const hello = node === "" ? undefined : this.options.membership.latest(node);
    return hello !== undefined && hello.versionHigh < trimmedFormatVersion;
  }

  /** Whether this node is to tell how the members stand: as the leader, or because the leader runs a build that cannot. */
  get tells(): boolean {
    const { role, leader } = this.options.view;
    return role === "leader" || (this.isOlder(leader) && this.options.membership.votes);
  }

  /** Told the members once the change is committed. */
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
      if (!leads()) return fail("not-leader", "only the leader changes the members");
      if (groupFormat() < trimmedFormatVersion && !membership.allRead(trimmedFormatVersion))
        return fail("unavailable", "not every member was heard to know of changes of the members");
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

  /** Another leader removes this one. */
  private leave(fail: (code: FaultCode, why: string) => void): void {
    const { heir } = this.options.view;
    if (heir === "") return fail("no-quorum", "nobody has caught up who could lead in its place");
    this.options.transfer(heir, () =>
      fail("not-leader", `${heir} was asked to lead, and to remove this node`),
    );
  }

  stop(): void {
    this.stopped = true;
  }
}
