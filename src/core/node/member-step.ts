import type { NodeId } from "../base/brand.ts";
import { LogError } from "../base/errors.ts";
import { majority } from "../base/quorum.ts";
import type { Member, MembersChange } from "../raft/members.ts";
import { membersMax } from "../raft/members.ts";

/** What a leader knows of a node that answers as a member. */
export interface Answering {
  /** The directory that answered last. */
  readonly directory: string;
  /** It has answered this leader within an election timeout. */
  readonly live: boolean;
  /** It holds the latest list, and nearly the whole log. */
  readonly caughtUp: boolean;
  /** Another directory that has answered by the same name within the last seconds. */
  readonly rival: string | undefined;
}

export interface MembersView {
  /** The leader, who has its vote. */
  readonly self: NodeId;
  /** The latest list in the log, sorted by node. */
  readonly members: readonly Member[];
  readonly answers: ReadonlyMap<NodeId, Answering>;
  /** Why those turned the leader away that do not answer as members. */
  readonly refusals?: ReadonlyMap<NodeId, string>;
}

/**
 * The next list that the leader proposes so that every member has its vote, undefined while none is due. A directory that took another's
 * place gets its vote by two lists: the old one loses its vote, then the new one gets it. Nothing of this is kept outside the log, so
 * any leader goes on where another one ended.
 */
export function nextMembers(view: MembersView): readonly Member[] | undefined {
  // A vote is given before another one is taken: as few as possible are missing at a time.
  const inOrder = [...view.members].sort((a, b) => Number(a.directory !== "") - Number(b.directory !== ""));
  for (const member of inOrder) {
    const next = judge(view, member);
    if (typeof next !== "string") return next;
  }
  return undefined;
}

/** Why a member has no vote, or its directory has not, or does not use it; "" when all is well. */
export function whyNoVote(view: MembersView, member: Member): string {
  const next = judge(view, member);
  return typeof next === "string" ? next : "it is about to get its vote";
}

function judge(view: MembersView, member: Member): readonly Member[] | string {
  const { node, directory } = member;
  const answer = view.answers.get(node);
  if (node === view.self || (answer?.directory === directory && answer.live)) return "";
  if (answer === undefined || !answer.live) {
    const refusal = view.refusals?.get(node);
    return refusal === undefined ? "it does not answer" : `it turns the leader away: ${refusal}`;
  }
  if (answer.rival !== undefined)
    return `the directories ${answer.rival} and ${answer.directory} have both answered as ${node} within the last seconds`;
  if (!answer.caughtUp) return "it has yet to catch up";
  const changed = { ...member, directory: directory === "" ? answer.directory : "" };
  const next = view.members.map((one) => (one === member ? changed : one));
  return mayFollow(view, next) ? next : "too few of the other voters answer";
}

/** Whether a majority of the voters of both lists answers: what the entry needs, and what is to go on after it. */
function mayFollow(view: MembersView, next: readonly Member[]): boolean {
  return [view.members, next].every((members) => {
    const voters = members.filter(({ directory }) => directory !== "");
    const live = voters.filter(({ node, directory }) => {
      const answer = view.answers.get(node);
      return node === view.self || (answer?.live === true && answer.directory === directory);
    });
    return voters.length > 0 && live.length >= majority(voters.length);
  });
}

/**
 * The list that an operator asks for; the present one when there is nothing to change.
 * @throws LogError `bad-configuration` or `no-quorum`, which the same call does not mend.
 */
export function changedMembers(view: MembersView, change: MembersChange): readonly Member[] {
  const { node } = change;
  const known = view.members.find((member) => member.node === node);
  const others = view.members.filter((member) => member !== known);
  if (change.kind === "remove") {
    if (known === undefined) return view.members;
    if (mayFollow(view, others)) return others;
    if (others.length === 0) throw refusal("no-quorum", `${node} is the last member of the group`);
    if (others.every(({ directory }) => directory === ""))
      throw refusal("no-quorum", `${node} has the only vote`);
    throw refusal("no-quorum", `without ${node} no majority of the voters would answer`);
  }
  const { address } = change;
  if (known?.address === address) return view.members;
  // Every member dials what the log names, also after a restart.
  if (!isDialable(address))
    throw refusal(
      "bad-configuration",
      `${JSON.stringify(address)} is not host:port with a port from 1 to 65535`,
    );
  const taken = others.find((member) => member.address === address);
  if (taken !== undefined) throw refusal("bad-configuration", `${taken.node} listens at ${address}`);
  if (others.length >= membersMax)
    throw refusal("bad-configuration", `a group has at most ${membersMax} members`);
  const added = { node, address, directory: known?.directory ?? "" };
  return [...others, added].sort((a, b) => (a.node < b.node ? -1 : 1));
}

function isDialable(address: string): boolean {
  const port = Number(/^(?:\[[^\]]+\]|[^:;[\]]+):(\d{1,5})$/.exec(address)?.[1]);
  return /^[!-~]+$/.test(address) && port >= 1 && port <= 65_535;
}

function refusal(code: "no-quorum" | "bad-configuration", message: string): LogError {
  return new LogError(code, message, { retry: "never" });
}
