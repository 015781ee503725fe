import type { NodeId } from "../../base/brand.ts";
import { LogError } from "../../base/errors.ts";
import { majority } from "../../base/quorum.ts";
import { isDialable } from "../../io/network.ts";
import { type Member, type MembersChange, membersMax } from "../../raft/members.ts";

/** What the leader knows about the process that responds for a member. */
export interface MemberContact {
  /** The id of the directory that responded last. */
  readonly directory: string;
  /** It has responded to this leader within an election timeout. */
  readonly live: boolean;
  /** It has the latest configuration and nearly the whole log. */
  readonly caughtUp: boolean;
  /** It is configured to have no vote. */
  readonly isObserver: boolean;
  /** The voters of its static configuration. */
  readonly configuredVoters: readonly NodeId[];
  /** Another directory that has used the same node name in the last few seconds. */
  readonly duplicate: string | undefined;
}

export interface MembersView {
  /** The leader, which is a voter. */
  readonly self: NodeId;
  /** The latest configuration in the log, sorted by node. */
  readonly members: readonly Member[];
  readonly contacts: ReadonlyMap<NodeId, MemberContact>;
  /** Why members rejected the leader's hello. */
  readonly refusals?: ReadonlyMap<NodeId, string>;
}

/**
 * The next configuration on the way to making every member but the observers a voter; undefined if no change is due. A replaced
 * directory takes two steps: the old one is demoted, then the new one is promoted. All state is in the log,
 * so any leader can continue where another stopped.
 */
export function nextMembers(view: MembersView): readonly Member[] | undefined {
  // Promote before demoting, so that as few voters as possible are missing at a time.
  const inOrder = [...view.members].sort((a, b) => Number(a.directory !== "") - Number(b.directory !== ""));
  for (const member of inOrder) {
    const next = nextStepFor(view, member);
    if (typeof next !== "string") return next;
  }
  for (const [node, { isObserver, live, configuredVoters }] of view.contacts) {
    const next = isObserver && live ? withoutVoteOf(view, node, configuredVoters) : undefined;
    if (next !== undefined) return next;
  }
  return undefined;
}

/**
 * The configuration in which a voter has become an observer; undefined while that is not safe. An operator who
 * moves a vote restarts the servers in any order, so the vote stays until its successor has one.
 * @param configuredVoters the voters in the observer's static configuration.
 */
export function withoutVoteOf(
  view: MembersView,
  observer: NodeId,
  configuredVoters: readonly NodeId[],
): readonly Member[] | undefined {
  const hasVote = (node: NodeId): boolean =>
    view.members.some((member) => member.node === node && member.directory !== "");
  if (!hasVote(observer) || !configuredVoters.every(hasVote)) return undefined;
  const next = view.members.map((member) =>
    member.node === observer ? { ...member, directory: "" } : member,
  );
  return hasLiveMajorities(view, next) ? next : undefined;
}

/** The configuration with one more of these observers; undefined if none is missing that can be added. */
export function withNextObserver(
  members: readonly Member[],
  observers: readonly Pick<Member, "node" | "address">[],
): readonly Member[] | undefined {
  const missing = observers.find(({ node, address }) =>
    members.every((member) => member.node !== node && member.address !== address),
  );
  if (missing === undefined || members.length >= membersMax) return undefined;
  const added = { node: missing.node, address: missing.address, directory: "" };
  return [...members, added].sort((a, b) => (a.node < b.node ? -1 : 1));
}

/** Why a member is not an active voter; "" if it is one. */
export function whyNoVote(view: MembersView, member: Member): string {
  const next = nextStepFor(view, member);
  return typeof next === "string" ? next : "it is about to be promoted to voter";
}

function nextStepFor(view: MembersView, member: Member): readonly Member[] | string {
  const { node, directory } = member;
  const contact = view.contacts.get(node);
  if (node === view.self || (contact?.directory === directory && contact.live)) return "";
  if (contact === undefined || !contact.live) {
    const refusal = view.refusals?.get(node);
    return refusal === undefined ? "it is not responding" : `it rejects the leader: ${refusal}`;
  }
  if (contact.duplicate !== undefined)
    return `two directories, ${contact.duplicate} and ${contact.directory}, have identified as ${node} in the last few seconds`;
  if (!contact.caughtUp) return "it is still catching up";
  if (contact.isObserver && directory === "") return "it is an observer";
  const changed = { ...member, directory: directory === "" ? contact.directory : "" };
  const next = view.members.map((one) => (one === member ? changed : one));
  return hasLiveMajorities(view, next) ? next : "too few of the other voters are responding";
}

/**
 * Whether both configurations have a live majority: the entry needs both to commit, and the group needs the
 * new one afterwards.
 */
function hasLiveMajorities(view: MembersView, next: readonly Member[]): boolean {
  return [view.members, next].every((members) => {
    const voters = members.filter(({ directory }) => directory !== "");
    const live = voters.filter(({ node, directory }) => {
      const contact = view.contacts.get(node);
      return node === view.self || (contact?.live === true && contact.directory === directory);
    });
    return voters.length > 0 && live.length >= majority(voters.length);
  });
}

/**
 * Applies an operator's change. Returns the current list if nothing changes.
 * @throws LogError `bad-configuration` or `no-quorum`; neither is retryable.
 */
export function changedMembers(view: MembersView, change: MembersChange): readonly Member[] {
  const { node } = change;
  const known = view.members.find((member) => member.node === node);
  const others = view.members.filter((member) => member !== known);
  if (change.kind === "remove") {
    if (known === undefined) return view.members;
    if (hasLiveMajorities(view, others)) return others;
    if (others.length === 0) throw refusal("no-quorum", `${node} is the last member of the group`);
    if (others.every(({ directory }) => directory === ""))
      throw refusal("no-quorum", `${node} is the only voter`);
    throw refusal("no-quorum", `without ${node}, no majority of the voters would be reachable`);
  }
  const { address } = change;
  if (known?.address === address) return view.members;
  // Every member will connect to this address, also after a restart, so it must be valid.
  if (!isDialable(address))
    throw refusal(
      "bad-configuration",
      `${JSON.stringify(address)} is not host:port with a port from 1 to 65535`,
    );
  const taken = others.find((member) => member.address === address);
  if (taken !== undefined)
    throw refusal("bad-configuration", `${taken.node} already has the address ${address}`);
  if (others.length >= membersMax)
    throw refusal("bad-configuration", `a group has at most ${membersMax} members`);
  const added = { node, address, directory: known?.directory ?? "" };
  return [...others, added].sort((a, b) => (a.node < b.node ? -1 : 1));
}

function refusal(code: "no-quorum" | "bad-configuration", message: string): LogError {
  return new LogError(code, message, { retry: "never" });
}
