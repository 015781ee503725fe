import { describeEntries } from "../../../core/storage/entry-range.ts";
import { clientAddressOf, type RaftGroup, type RaftServer } from "../snapshot.ts";
import {
  fetchableEntries,
  isOpaque,
  isStalled,
  lacksIndex,
  lagOf,
  leaderOf,
  lostEntries,
  majorityOf,
  rejectsConnections,
  suspectsRival,
  unfit,
} from "./condition.ts";
import { critical, note, type Problem, warning } from "./problem.ts";
import { called, counted, groupTitle, listed } from "./wording.ts";

const votersOf = ({ servers }: RaftGroup): readonly RaftServer[] =>
  servers.filter(({ membership }) => membership === "voter");

export const hasQuorum = (group: RaftGroup): boolean =>
  ableVoters(group).length >= majorityOf(votersOf(group).length);

const ableVoters = (group: RaftGroup): readonly RaftServer[] =>
  votersOf(group).filter((voter) => voter.report?.raft?.standing === "member" || isOpaque(voter));

/** Why a voter cannot acknowledge the leader's entries; undefined if it can, or if that is not known. */
function whyNotStoring(voter: RaftServer, leader: RaftServer | undefined): string | undefined {
  const raft = voter.report?.raft;
  if (raft === undefined) return isOpaque(voter) ? undefined : unfit(voter);
  if (raft.standing !== "member") return "cannot vote";
  if (raft.intake === "full") return "has a full disk";
  if (isStalled(voter)) return "has a stalled disk";
  const follows = leader === undefined ? raft.leader !== "" : raft.leader === leader.node;
  return follows ? undefined : "does not follow the leader";
}

/** Why the group accepts no writes, or else whether one more failure would stop them. */
function writeProblem(group: RaftGroup): Problem | undefined {
  const title = groupTitle(group);
  const voters = votersOf(group);
  const needed = majorityOf(voters.length);
  const able = ableVoters(group);
  if (able.length < needed) {
    const others = listed(voters.filter((voter) => !able.includes(voter)).map(({ name }) => name));
    const count = `it needs ${needed} of ${voters.length} voters, and has ${able.length}`;
    const text = `${title} has no quorum: ${voters.length === 1 ? "its only voter is out of service" : count}.`;
    const advice = `Start ${others}, or wait if they are starting. Only if the disks of a majority are lost, see \`quorumlog recover --help\`.`;
    return critical("no-quorum", text, advice);
  }
  const leader = leaderOf(group);
  const obstacles = voters.flatMap((voter) => {
    const why = whyNotStoring(voter, leader);
    return why === undefined ? [] : [`${voter.name} ${why}`];
  });
  const storing = voters.length - obstacles.length;
  const candidates = leader === undefined ? hiddenLeaders(voters) : [leader];
  if (candidates.length === 0) {
    const advice = "An election takes about a second. If this lasts, check the members' disks and network.";
    return critical("no-leader", `${title} has no leader.`, advice);
  }
  if (storing < needed) {
    const text = `${title} rejects writes: ${needed} of ${counted(voters.length, "voter")} must store them, but ${listed(obstacles)}.`;
    return critical(
      "no-writes",
      text,
      "Free disk space on those members, or restore them as described below.",
    );
  }
  if (leader !== undefined && suspectsRival(leader)) {
    const text = `${title} rejects writes until ${leader.name} knows that no other member serves it.`;
    return critical(
      "no-writes",
      text,
      "That is normal just after a restore. If it lasts, see the reason below.",
    );
  }
  const intake = leader?.report?.raft?.intake ?? "open";
  if (intake !== "open") {
    const advice = "Free disk space, or make the nodes writable with `quorumlog log readonly`.";
    return critical("no-writes", `${title} rejects writes: its leader ${leader?.name} is ${intake}.`, advice);
  }
  // Every metadata server forwards the writes of its clients.
  const entrances =
    group.role === "metadata"
      ? group.servers.filter((server) => server.report || isOpaque(server))
      : candidates;
  if (entrances.every((server) => rejectsConnections(server) || server.clientFailure !== undefined)) {
    const text = `${title} rejects writes: clients cannot connect to ${listed(entrances.map(({ name }) => name))}.`;
    return critical("no-writes", text, "Restore that access as described below.");
  }
  if (storing > needed || obstacles.length === 0) return undefined;
  const text = `${title} has only ${storing} of its ${voters.length} voters, so one more failure stops it.`;
  return warning("no-redundancy", text, "Stop no other member until all are back.");
}

/** The voters without a report that may be the leader: those that others follow, or else all. */
function hiddenLeaders(voters: readonly RaftServer[]): readonly RaftServer[] {
  const followed = voters.flatMap(({ report }) => report?.raft?.leader || []);
  return voters.filter(
    (voter) => isOpaque(voter) && (followed.length === 0 || followed.includes(voter.node)),
  );
}

const differenceAdvice: { readonly [code: string]: string } = {
  "not-member": "Add it with `quorumlog log add`, or remove it from the configuration and restart.",
  "not-configured": "Add it to the configuration, or remove it with `quorumlog log remove`.",
  alone:
    "List all members in its configuration, and restart it. Otherwise it cannot rejoin after it loses its disk, and may start a new group.",
  "has-vote": "The leader demotes it once its own file says so, and all participants in that file vote.",
  "no-vote": "The leader promotes it once it has caught up, unless its own file marks it as an observer.",
  address: "Move it with `quorumlog log add`, or correct the configuration and restart.",
};

/** One problem for each difference, however many servers have it. */
function* configurationProblems(group: RaftGroup): Iterable<Problem> {
  const all = group.servers.flatMap((server) =>
    (server.report?.raft?.differences ?? []).map((difference) => ({ ...difference, server })),
  );
  for (const { code, text, server } of new Map(
    all.map((difference) => [difference.text, difference]),
  ).values()) {
    const names = all.filter((other) => other.text === text).map((other) => other.server.name);
    // That is the normal state after `log add`, and the group has no less redundancy than its files suggest.
    const severity = code === "not-configured" ? note : warning;
    yield severity(
      "configuration-differs",
      `The configuration of ${listed(names)} differs from the members of ${groupTitle(group)}: ${text}.`,
      differenceAdvice[code] ?? "Correct the configuration.",
      names.length === 1 ? server : undefined,
    );
  }
}

export function* groupProblems(group: RaftGroup): Iterable<Problem> {
  const { servers } = group;
  const leader = leaderOf(group);
  const problem = writeProblem(group);
  if (problem !== undefined) yield problem;
  const lost = lostEntries(group);
  if (lost.length > 0)
    yield critical(
      "entries-lost",
      `No member of ${groupTitle(group)} has ${describeEntries(lost)}, which it should retain.`,
      `Restore a backup, or accept the loss with \`quorumlog log accept-loss ${lost.at(-1)?.last}\`.`,
    );
  yield* configurationProblems(group);
  for (const server of servers) {
    const raft = server.report?.raft;
    const who = called(server);
    if (raft === undefined || server.membership === "outsider") continue;
    if (server.clientFailure !== undefined) {
      const text = `Clients cannot reach ${who} at ${clientAddressOf(server)}: ${server.clientFailure.why}.`;
      yield warning("unreachable", text, "Check its brokerIP1 and listenPort, and the firewall.", server);
    }
    const lag = lagOf(server, leader) ?? 0;
    if (lag > 0) {
      const text = `${who} is ${counted(lag, "entry", "entries")} behind the leader.`;
      yield warning("lagging", text, "If it does not catch up, check its disk, CPU and network.", server);
    } else if (leader !== undefined && raft.leader !== leader.node && raft.standing === "member") {
      const advice = "If this lasts, check the network between the two.";
      yield warning("cut-off", `${who} does not follow the leader ${leader.name}.`, advice, server);
    }
    const missing = fetchableEntries(server);
    if (missing.length > 0) {
      const text = `${who} is not a complete copy: it lacks ${describeEntries(missing)}.`;
      const advice =
        "It fetches them from any member that has them. Start all members, and replace no disk until then.";
      yield warning("incomplete", text, advice, server);
    } else if (lacksIndex(server)) {
      const text = `${who} is not a complete copy: it has not indexed all retained messages.`;
      const advice =
        "It rebuilds its index from the log and the oldest snapshot. Replace no disk until then.";
      yield warning("incomplete", text, advice, server);
    } else if (raft.lacksBase === true && group.role === "broker" && lost.length === 0) {
      const text = `${who} has no intact snapshot at the log's start, which a new or restored broker needs for its index.`;
      const advice =
        "It fetches one from any broker that has it. Otherwise, replace no disk until retention has moved on.";
      yield warning("snapshot-corrupt", text, advice, server);
    }
    if (raft.intake === "read-only" && !suspectsRival(server))
      yield note(
        "read-only",
        `${who} is read-only.`,
        "`quorumlog log readonly` makes it writable again.",
        server,
      );
  }
}
