import type { Entry } from "../../../../../core/base/entry.ts";
import { majority } from "../../../../../core/base/quorum.ts";
import { membersOf } from "../../../../../core/raft/members.ts";
import type { Member } from "./cluster-model.ts";

/** A directory that has a vote, and its member. */
export interface Vote {
  readonly member: Member;
  readonly directory: string;
}

/** The voters according to one log entry, or to the initial configuration if the index is -1. */
export interface VoterList {
  readonly index: number;
  /** The entry's term. */
  readonly term: number;
  readonly members: readonly Member[];
  readonly votes: readonly Vote[];
  /** The smallest number of votes such that any two sets of that size overlap. */
  readonly majority: number;
}

/** Every membership that a group's logs ever held, decoded from the entries. */
export class VoterLists {
  private readonly voters: readonly Member[];
  private readonly memberOf: (node: string) => Member | undefined;
  /** Ascending by index. */
  private readonly named: VoterList[] = [];
  /** The committed lists after the initial configuration, in order. */
  private readonly past: VoterList[] = [];
  /** The highest index that any leader has committed, after and before the latest commit event. */
  private decided = -1;
  private decidedBefore = -1;

  /** @param voters the initially configured voters. */
  constructor(voters: readonly Member[], memberOf: (node: string) => Member | undefined) {
    this.voters = voters;
    this.memberOf = memberOf;
  }

  note(entry: Entry): void {
    const named = membersOf(entry);
    const { index, term } = entry;
    if (named === undefined || this.named.some((list) => list.index === index && list.term === term)) return;
    const found = named.flatMap(({ node, directory }) => {
      const member = this.memberOf(node);
      return member === undefined ? [] : [{ member, directory }];
    });
    const votes = found.filter(({ directory }) => directory !== "");
    const members = found.map(({ member }) => member);
    this.named.push({ index, term, members, votes, majority: majority(votes.length) });
    this.named.sort((a, b) => a.index - b.index);
  }

  /** The lists in a log, latest first, ending with the initial configuration. */
  in(log: Member): readonly VoterList[] {
    const held = this.named.filter(({ index, term }) => log.holds(index, term));
    return [...held.reverse(), this.configured()];
  }

  private configured(): VoterList {
    const votes = this.voters.map((member) => ({ member, directory: member.directories.first }));
    return { index: -1, term: 0, members: this.voters, votes, majority: majority(votes.length) };
  }

  /**
   * The lists in each of which a leader needs a majority for its latest commit: the latest in its log, and
   * also the previous one if the leader proposed the latest itself and it was not yet committed.
   */
  inForce(leader: Member): readonly VoterList[] {
    const [latest, before] = this.in(leader);
    if (latest === undefined) return [];
    const isNew = latest.term === leader.term && latest.index > this.decidedBefore;
    return before === undefined || !isNew ? [latest] : [latest, before];
  }

  /**
   * The voting nodes according to the latest list in a log, regardless of directory, and the size of their
   * majority.
   */
  votersBy(log: Member): { readonly voters: readonly Member[]; readonly majority: number } {
    const { votes, majority: needed } = this.in(log)[0] as VoterList;
    return { voters: votes.map(({ member }) => member), majority: needed };
  }

  /** Whether a log contains any membership entry. */
  isNamedIn(log: Member): boolean {
    return this.named.some(({ index, term }) => log.holds(index, term));
  }

  /** Whether the member's directory has a vote according to its own log. */
  hasVote(member: Member): boolean {
    if (this.named.length === 0)
      return this.voters.includes(member) && member.directories.first === member.directory;
    const [latest] = this.in(member);
    return (
      latest?.votes.some((vote) => vote.member === member && vote.directory === member.directory) ?? false
    );
  }

  /** A leader has committed its log up to an index. */
  committed(leader: Member, index: number): void {
    this.decidedBefore = this.decided;
    if (index <= this.decided) return;
    this.decided = index;
    if (this.named.length === 0) return;
    const known = this.present.index;
    for (const list of [...this.in(leader)].reverse())
      if (list.index > known && list.index <= index) this.past.push(list);
  }

  get decidedLists(): readonly VoterList[] {
    return [this.configured(), ...this.past];
  }

  private get present(): VoterList {
    return this.past[this.past.length - 1] ?? this.configured();
  }

  /**
   * Whether the member's current directory has a vote that the group can rely on. False while any log holds a
   * later list without that vote, committed or not: a node that uses that list would not count it.
   */
  countsOn(member: Member, logs: readonly Member[]): boolean {
    const { present } = this;
    const later = this.named.filter(
      ({ index, term }) => index > present.index && logs.some((log) => log.holds(index, term)),
    );
    return [present, ...later].every(({ votes }) =>
      votes.some((vote) => vote.member === member && vote.directory === member.directory),
    );
  }

  /** Whether the node belongs to the group, as a voter or a learner. */
  has(member: Member): boolean {
    return this.present.members.includes(member);
  }
}
