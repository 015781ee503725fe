import { setTimeout as pause } from "node:timers/promises";
import { joinAddress } from "../../../prod/platform/process/address.ts";
import { otherServer } from "../../../prod/runtime/status/exchange.ts";
import type { RaftMember, RaftReport } from "../../../prod/runtime/status/report.ts";
import {
  canonical,
  type Failure,
  hostOf,
  type RaftGroup,
  type RaftRole,
  type RaftServer,
} from "../snapshot.ts";
import { type Answer, onlyFrom, type Prober } from "./prober.ts";

/** Under load, a healthy member is always a little behind. It has this long to reach what the leader reported. */
const catchUpPausesMs = [50, 150, 400];

const split: Failure = { kind: "down", code: "split", why: "it serves a separate copy of its group" };

const former: Failure = { kind: "down", code: "former", why: "it has a directory of the former group" };

const raftOf = (answer: Answer | undefined): RaftReport | undefined => answer?.report?.raft;

/** The answer with the most authoritative list of members: the latest leader's, or else the longest log's. */
function best(answers: readonly Answer[]): Answer | undefined {
  const rank = (answer: Answer): readonly [number, number] => {
    const { role, term = 0, commitIndex = -1 } = raftOf(answer) ?? {};
    return [role === "leader" ? term : -1, commitIndex];
  };
  return answers.toSorted((a, b) => rank(b)[0] - rank(a)[0] || rank(b)[1] - rank(a)[1])[0];
}

function isSameGroup(a: RaftReport, b: RaftReport): boolean {
  if (a.group !== b.group) return false;
  if (a.cluster !== "" && b.cluster !== "") return a.cluster === b.cluster;
  return a.members.some((member) => b.members.some(({ address }) => address === member.address));
}

/**
 * Finds the groups of the servers that have responded, and asks their other members.
 * @param previous the groups of the last round, for the client addresses of members that are down now.
 */
export async function collectGroups(
  prober: Prober,
  role: RaftRole,
  answers: readonly Answer[],
  previous: readonly RaftGroup[],
): Promise<readonly RaftGroup[]> {
  const groups: Answer[][] = [];
  for (const answer of answers) {
    const raft = raftOf(answer);
    if (raft === undefined || answer.report?.role !== role) continue;
    const own = groups.find((group) => group.some((other) => isSameGroup(raftOf(other) as RaftReport, raft)));
    if (own === undefined) groups.push([answer]);
    else own.push(answer);
  }
  const known = previous.flatMap(({ servers }) => servers);
  return await Promise.all(groups.map((found) => new GroupSurvey(prober, role, found, known, answers).run()));
}

class GroupSurvey {
  private readonly prober: Prober;
  private readonly role: RaftRole;
  private readonly known: readonly RaftServer[];
  /** Those of all servers that were discovered. */
  private readonly answers: readonly Answer[];
  /** By node. */
  private readonly found = new Map<string, Answer>();
  private readonly failures = new Map<string, Failure>();

  constructor(
    prober: Prober,
    role: RaftRole,
    found: readonly Answer[],
    known: readonly RaftServer[],
    answers: readonly Answer[],
  ) {
    this.answers = answers;
    this.prober = prober;
    this.role = role;
    this.known = known;
    for (const answer of found.toReversed()) this.found.set(raftOf(answer)?.node ?? "", answer);
  }

  private get authority(): Answer {
    return best([...this.found.values()]) as Answer;
  }

  private get roster(): RaftReport {
    return raftOf(this.authority) as RaftReport;
  }

  /** After an import, the Raft group of brokers has a suffix. */
  private get name(): string {
    const { group } = this.roster;
    return (
      this.authority.report?.broker?.group ?? (this.role === "broker" ? group.replace(/\..*/, "") : group)
    );
  }

  async run(): Promise<RaftGroup> {
    // The first server may have an old list of members, so continue with each better one.
    for (let asked = 0; asked < 3; asked++) {
      const open = this.roster.members.filter(
        ({ node }) => !this.found.has(node) && !this.failures.has(node),
      );
      await Promise.all(open.map((member) => this.find(member)));
    }
    await this.awaitFollowers();
    const { roster, name } = this;
    const outsiders = [...this.found.keys()].filter((id) => !roster.members.some(({ node }) => node === id));
    const servers = [...roster.members.map(({ node }) => node), ...outsiders].map((node) =>
      this.serverOf(name, node),
    );
    const checked = await Promise.all(servers.map((server) => this.withClientPort(server)));
    return { role: this.role, name, clusterId: roster.cluster, servers: checked };
  }

  /** Clients use the address that a broker advertises, which may be wrong or blocked while its peer port works. */
  private async withClientPort(server: RaftServer): Promise<RaftServer> {
    const { report } = server;
    if (report?.broker === undefined || report.notReady.length > 0) return server;
    const answer = await this.prober.ask("broker", report.broker.address);
    const { failure } = onlyFrom(answer, () => this.isMember(answer, server.node));
    // A refusal may be due to this command's credentials.
    return failure?.kind === "down" || failure?.kind === "silent"
      ? { ...server, clientFailure: failure }
      : server;
  }

  private isMember(answer: Answer, node: string): boolean {
    const raft = raftOf(answer);
    return answer.report?.role === this.role && raft?.node === node && isSameGroup(raft, this.roster);
  }

  /** The client ports of a member that other servers, or an earlier round, know of. */
  private clientAddresses(member: RaftMember): readonly string[] {
    if (this.role === "log") return [];
    const told = [...this.found.values()].flatMap(
      (answer) => raftOf(answer)?.members.find(({ node }) => node === member.node)?.clientAddresses ?? [],
    );
    const earlier = this.known.find(({ addresses }) => addresses.at(-1) === member.address)?.addresses ?? [];
    const registered = this.answers
      .flatMap(({ report }) => report?.knownBrokers ?? [])
      .filter(({ group, node }) => group === this.name && node === member.node)
      .map(({ address }) => address);
    const isTaken = (address: string): boolean =>
      [...this.found].some(([node, answer]) => node !== member.node && answer.address === address);
    return [...registered, ...earlier.slice(0, -1), ...told].filter((address) => !isTaken(address));
  }

  private async find(member: RaftMember): Promise<void> {
    const { prober, role } = this;
    const asked: Promise<Answer>[] = [];
    if (role === "log" || prober.mayAskPeerPorts) asked.push(prober.ask("grpc", member.address));
    if (role !== "log") {
      const addresses = this.clientAddresses(member);
      // The members of a group usually have the same client port.
      const ports = [...this.found.values()].flatMap(({ protocol, address }) =>
        protocol === role ? [Number(address.split(":").at(-1))] : [],
      );
      const guesses =
        addresses.length > 0 ? [] : ports.map((port) => joinAddress(hostOf(member.address), port));
      for (const address of [...addresses, ...guesses]) asked.push(prober.ask(role, address));
    }
    try {
      const mine = asked.map(async (pending) =>
        this.isMember(await pending, member.node) ? pending : Promise.reject(),
      );
      this.found.set(member.node, await Promise.any(mine));
    } catch {
      const answers = await Promise.all(asked);
      const rivals = [...answers, ...this.answers].map((answer) => this.asRival(answer, member));
      this.failures.set(member.node, rivals.find(Boolean) ?? failureAmong(answers, role));
    }
  }

  /** Set if the member is of another cluster, and both list each other. At a reused address, only one does. */
  private asRival(answer: Answer, member: RaftMember): Failure | undefined {
    const { group, cluster, leader, members } = this.roster;
    const raft = raftOf(answer);
    if (raft?.group !== group || raft.node !== member.node || raft.cluster === cluster) return undefined;
    const lists = (ours: RaftMember | undefined): boolean =>
      raft.members.some(({ node, address }) => node === ours?.node && address === ours.address);
    // Former members that have yielded to a restored node have no leader.
    const witnesses = members.filter(({ node }) => (leader === "" ? node !== member.node : node === leader));
    if (!lists(member) || !witnesses.some(lists)) return undefined;
    if (raft.standing === "failed") return former;
    return raft.leader !== "" && raft.leader !== leader ? split : undefined;
  }

  /** Asks again the members that have not stored what the leader had committed, for as long as they advance. */
  private async awaitFollowers(): Promise<void> {
    const { role, commitIndex, members } = this.roster;
    if (role !== "leader") return;
    const follow = async ({ node }: RaftMember): Promise<void> => {
      for (const ms of catchUpPausesMs) {
        const answer = this.found.get(node);
        const raft = raftOf(answer);
        if (answer === undefined || raft === undefined || raft.storedIndex >= commitIndex) return;
        await pause(ms);
        const again = await this.prober.askAgain(answer.protocol, answer.address);
        const now = raftOf(again);
        if (now === undefined || !this.isMember(again, node)) {
          if (this.found.size === 1) return;
          this.found.delete(node);
          return void this.failures.set(node, failureAmong([again], this.role));
        }
        // The leader's commit index is the mark, and must not move.
        const marked = { ...now, commitIndex: raft.role === "leader" ? raft.commitIndex : now.commitIndex };
        this.found.set(node, { ...again, report: again.report && { ...again.report, raft: marked } });
      }
    };
    await Promise.all(members.map(follow));
  }

  private serverOf(group: string, node: string): RaftServer {
    const { role, roster } = this;
    const answer = this.found.get(node);
    const report = answer?.report;
    const member = roster.members.find((candidate) => candidate.node === node);
    const own = report?.raft?.members.find((candidate) => candidate.node === node);
    const peer = (member ?? own)?.address;
    const clients = [
      ...(answer !== undefined && (answer.protocol !== "grpc" || peer === undefined) ? [answer.address] : []),
      ...(report?.broker ? [report.broker.address] : []),
      ...(member ? this.clientAddresses(member) : []),
    ];
    // A standalone metadata server has no peer port.
    const all = [...clients, ...(peer === undefined || peer.endsWith(":0") ? [] : [peer])];
    const isObserver = member?.isObserver === true || own?.isObserver === true;
    const withoutVote = member === undefined ? "outsider" : isObserver ? "observer" : "learner";
    return {
      role,
      node,
      name: role === "broker" ? `${group}/${node}` : node,
      addresses: all.filter(
        (address, at) => all.findIndex((first) => canonical(first) === canonical(address)) === at,
      ),
      membership: member !== undefined && roster.voters.includes(node) ? "voter" : withoutVote,
      peerAddress: role === "log" ? undefined : peer,
      report,
      failure: report === undefined ? this.failures.get(node) : undefined,
    };
  }
}

/** A member is down only if nothing contradicts that. */
function failureAmong(answers: readonly Answer[], role: RaftRole): Failure {
  if (answers.some(({ protocol, report }) => protocol === "grpc" && report !== undefined)) return otherServer;
  const failures = answers.flatMap(({ failure }) => failure ?? []);
  for (const kind of ["no-report", "silent", "refused", "down"]) {
    const found = failures.find((failure) => failure.kind === kind);
    if (found !== undefined) return found;
  }
  const advice = role === "metadata" ? "list it in --metadata" : "it is not registered with a name server";
  return { kind: "silent", why: `its client port is not known: ${advice}` };
}
