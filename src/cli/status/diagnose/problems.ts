import type {
  Bookie,
  BookieCluster,
  Namespace,
  RaftGroup,
  RaftServer,
  Server,
  Snapshot,
} from "../snapshot.ts";
import { bookiesOf, hasAddress, serversOf } from "../snapshot.ts";
import { canStartSegments } from "./bookie-safety.ts";
import {
  isWritable,
  lagOf,
  leaderOf,
  majorityOf,
  stalledSecondsMin,
  underReplicated,
  unfit,
} from "./condition.ts";
import { bytesText, called, capital, counted, groupTitle, listed } from "./wording.ts";

export interface Problem {
  /** `critical`: clients are affected. `warning`: it needs attention. `note`: it may be intended. */
  readonly severity: "critical" | "warning" | "note";
  /** For programs. */
  readonly code: string;
  /** The name of the server, if it is about one. */
  readonly server: string | null;
  readonly text: string;
  readonly advice: string;
}

const severities = ["critical", "warning", "note"] as const;
const diskShareMax = 0.85;
const certificateDaysMin = 30;

const problem =
  (severity: Problem["severity"]) =>
  (code: string, text: string, advice: string, server?: Server): Problem => ({
    severity,
    code,
    server: server?.name ?? null,
    text: capital(text),
    advice,
  });
const [critical, warning, note] = [problem("critical"), problem("warning"), problem("note")];

/** What is wrong with a cluster, the most severe first. */
export function problemsOf(snapshot: Snapshot): readonly Problem[] {
  const { groups, bookieClusters, namespaces, gaps } = snapshot;
  const servers = serversOf(snapshot);
  const all = [
    ...groups.flatMap((group) => [...groupProblems(group)]),
    ...gaps.map(({ text, advice }) => critical("not-examined", text, advice)),
    ...namespaces.flatMap((namespace) => [...namespaceProblems(namespace, bookieClusters)]),
    ...routingProblems(snapshot),
    ...servers.flatMap((server) => [...serverProblems(server, snapshot)]),
    ...bookieClusters.flatMap((cluster) => [...clusterProblems(cluster)]),
  ];
  const versions = [...new Set(servers.flatMap(({ report }) => report?.version ?? []))].sort();
  if (versions.length > 1)
    all.push(note("mixed-versions", `The servers run versions ${listed(versions)}.`, "Finish the upgrade."));
  return severities.flatMap((severity) => all.filter((one) => one.severity === severity));
}

function* serverProblems(server: Server, snapshot: Snapshot): Iterable<Problem> {
  const { report, failure, addresses, name } = server;
  const who = called(server);
  if (report === undefined) {
    const where = addresses[0] === undefined || addresses[0] === name ? who : `${who} (${addresses[0]})`;
    const { kind, why } = failure ?? { kind: "silent", why: "it was not asked" };
    const advice = {
      down: `Start it. ${ifLost(server, snapshot)}`,
      silent: "Check whether its process is paused or overloaded, and whether its machine can be reached.",
      refused: "Check --tls-ca, --tls-cert, --cluster-tls and the access keys.",
      "no-report": "Check it with its own tools, or upgrade it.",
    }[kind];
    const text = kind === "down" ? "is down" : `${unfit(server)}: ${why}`.replace(": no response", "");
    return yield warning(kind, `${where} ${text}.`, advice.trim(), server);
  }
  const { notReady, disk, certificateDays, broker } = report;
  // The group's own problem says that it has no leader.
  const reasons = notReady.filter((reason) => !/^group \S+ has no (leader|quorum)/.test(reason));
  if (reasons.length > 0)
    yield warning("not-ready", `${who} is not ready: ${reasons.join("; ")}.`, readyAdvice(server), server);
  if (disk !== undefined && disk.stalledSeconds >= stalledSecondsMin) {
    const text = `The disk of ${who} has not completed a sync for ${Math.round(disk.stalledSeconds)} s.`;
    yield warning("disk-stalled", text, "Check the disk and the kernel's log.", server);
  }
  const share = disk === undefined || disk.totalBytes === 0 ? 0 : 1 - disk.freeBytes / disk.totalBytes;
  const space = "Enlarge the disk, or delete data or shorten its retention.";
  if (broker?.diskShortage !== undefined) {
    const severity = report.raft?.role === "leader" ? critical : warning;
    yield severity(
      "disk-full",
      `The disk of ${who} is too full for sends: ${broker.diskShortage}.`,
      space,
      server,
    );
  } else if (share > diskShareMax) {
    const text = `The disk of ${who} is ${Math.round(100 * share)}% full; ${bytesText(disk?.freeBytes ?? 0)} is free.`;
    yield warning("disk-space", text, space, server);
  }
  if (certificateDays !== undefined && certificateDays < certificateDaysMin) {
    const when = certificateDays < 0 ? "has expired" : `expires in ${counted(certificateDays, "day")}`;
    const advice = "Run `quorumlog certs --renew`, and restart the servers one at a time.";
    yield warning("certificate", `The certificate of ${who} ${when}.`, advice, server);
  }
}

function ifLost(server: Server, { groups, namespaces }: Snapshot): string {
  const { role } = server;
  const isIn = ({ servers }: { readonly servers: readonly Server[] }): boolean => servers.includes(server);
  if (role === "bookie") return "If it is gone for good, run `dlog bkshell decommissionbookie` for it.";
  if (role === "broker-proxy") return "If it is gone for good, this clears within 10 minutes.";
  if (role === "write-proxy") {
    const hasOthers = namespaces.find(isIn)?.servers.some(mayServe) === true;
    return hasOthers ? "Other proxies take over its streams when its session expires." : "";
  }
  const group = groups.find(isIn);
  if (group !== undefined && ableVoters(group).length < majorityOf(votersOf(group).length))
    return "Keep its directory: without a quorum, it cannot fetch its data from the others.";
  return role === "name-server" ? "" : "If its disk is lost, start it with an empty directory.";
}

function readyAdvice({ report }: Server): string {
  const standing = report?.raft?.standing;
  if (standing === "failed") return "Read its log. Repair or replace the disk, and restart it.";
  if (standing === "damaged") return "It fetches intact records from its peers. Check its disk.";
  if (standing === "wiped") return "Wait until it has caught up, and stop no other member meanwhile.";
  return "If this lasts, read its log.";
}

const votersOf = ({ servers }: RaftGroup): readonly RaftServer[] =>
  servers.filter(({ membership }) => membership === "voter");

/** These run, so they may well vote. */
const isOpaque = ({ failure }: RaftServer): boolean =>
  failure?.kind === "no-report" || failure?.kind === "refused";

const ableVoters = (group: RaftGroup): readonly RaftServer[] =>
  votersOf(group).filter((voter) => voter.report?.raft?.standing === "member" || isOpaque(voter));

function* groupProblems(group: RaftGroup): Iterable<Problem> {
  const { servers } = group;
  const title = groupTitle(group);
  const leader = leaderOf(group);
  const voters = votersOf(group);
  const needed = majorityOf(voters.length);
  const able = ableVoters(group);
  if (able.length < needed) {
    const others = listed(voters.filter((voter) => !able.includes(voter)).map(({ name }) => name));
    const count = `it needs ${needed} of ${voters.length} voters, and has ${able.length}`;
    const text = `${title} has no quorum: ${voters.length === 1 ? "its only voter is out of service" : count}.`;
    const advice = `Bring back ${others}. If the disks of a majority are lost, see \`quorumlog recover --help\`.`;
    yield critical("no-quorum", text, advice);
  } else if (leader === undefined && !voters.some(isOpaque)) {
    const advice = "An election takes about a second. If this lasts, check the network between the members.";
    yield critical("no-leader", `${title} has no leader.`, advice);
  } else if (leader !== undefined && leader.report?.raft?.intake !== "open") {
    const text = `${title} rejects writes: its leader ${leader.name} is ${leader.report?.raft?.intake}.`;
    yield critical(
      "no-writes",
      text,
      "Free disk space, or make the nodes writable with `quorumlog log readonly`.",
    );
  } else if (able.length === needed && able.length < voters.length) {
    const text = `${title} has only ${able.length} of its ${voters.length} voters, so one more failure stops it.`;
    yield warning("no-redundancy", text, "Stop no other member until all are back.");
  }
  for (const server of servers) {
    const raft = server.report?.raft;
    const who = called(server);
    if (raft === undefined || server.membership === "outsider") continue;
    const lag = lagOf(server, leader) ?? 0;
    if (lag > 0) {
      const text = `${who} is ${counted(lag, "entry", "entries")} behind the leader.`;
      yield warning("lagging", text, "If it does not catch up, check its disk, CPU and network.", server);
    } else if (leader !== undefined && raft.leader !== leader.node && raft.standing === "member") {
      const advice = "If this lasts, check the network between the two.";
      yield warning("cut-off", `${who} does not follow the leader ${leader.name}.`, advice, server);
    }
    if (raft.intake === "read-only")
      yield note(
        "read-only",
        `${who} is read-only.`,
        "`quorumlog log readonly` makes it writable again.",
        server,
      );
  }
}

function* clusterProblems({ root, servers, isAutoRecoveryDisabled }: BookieCluster): Iterable<Problem> {
  const mayServe = (bookie: Bookie): boolean =>
    isWritable(bookie) || (bookie.registration === "writable" && bookie.failure?.kind === "no-report");
  if (!servers.some(mayServe) && servers.every(({ registration }) => registration !== "unknown")) {
    const severity = servers.length === 0 ? warning : critical;
    yield severity(
      "no-bookies",
      `No bookie of ${root} is known to be writable.`,
      "Start a bookie, or free disk space.",
    );
  }
  const lacking = underReplicated(servers);
  if (lacking === undefined && servers.some(({ report }) => report !== undefined)) {
    const advice =
      "The audit runs within seconds after a bookie joins or leaves, if any bookie runs auto-recovery.";
    yield note(
      "not-audited",
      `It is not known yet whether all ledgers of ${root} have their copies.`,
      advice,
    );
  } else if (lacking !== undefined && lacking > 0) {
    const text = `${counted(lacking, "ledger")} of ${root} ${lacking === 1 ? "is" : "are"} under-replicated.`;
    const advice =
      "Start the bookies that are down, or add one. `dlog bkshell listunderreplicated` shows the reasons.";
    yield warning("under-replicated", text, advice);
  }
  if (isAutoRecoveryDisabled) {
    const advice = "After the maintenance, run `dlog bkshell autorecovery -enable`.";
    yield warning("no-auto-recovery", `Auto-recovery of ${root} is disabled.`, advice);
  }
  for (const bookie of servers) {
    const { report, registration, isDecommissioning } = bookie;
    const who = called(bookie);
    const { corruptLedgers = 0, isReadOnly = false } = report?.bookie ?? {};
    if (corruptLedgers > 0) {
      const text = `${who} has corrupt copies of ${counted(corruptLedgers, "ledger")}.`;
      yield warning("corrupt", text, "It fetches intact ones from other bookies. Check its disk.", bookie);
    }
    if (report !== undefined && registration === "absent" && report.notReady.length === 0)
      yield warning(
        "not-registered",
        `${who} runs, but is not registered.`,
        "If this lasts, read its log.",
        bookie,
      );
    if (isDecommissioning) {
      const advice = "Leave it running until `dlog bkshell decommissionbookie` has finished.";
      yield note("decommissioning", `${who} is being decommissioned.`, advice, bookie);
    } else if (isReadOnly && report?.notReady.length === 0)
      yield note(
        "read-only",
        `${who} is read-only.`,
        "Its configuration says so, or its disk was full.",
        bookie,
      );
  }
}

const mayServe = (server: Server): boolean =>
  unfit(server) === undefined || server.failure?.kind === "no-report";

function* namespaceProblems(namespace: Namespace, clusters: readonly BookieCluster[]): Iterable<Problem> {
  const { path, servers, hasHadProxies } = namespace;
  if (!servers.some(mayServe)) {
    const text = `No write proxy serves the namespace ${path}, so its streams accept no records.`;
    yield (hasHadProxies ? critical : note)(
      "no-write-proxy",
      text,
      "Start one with `quorumlog serve write-proxy`.",
    );
  }
  const bookies = bookiesOf(namespace, clusters)?.servers;
  const quorums = servers.find(({ report }) => report?.quorums !== undefined)?.report?.quorums;
  if (
    bookies === undefined ||
    quorums === undefined ||
    bookies.some(({ registration }) => registration === "unknown")
  )
    return;
  const writable = bookies.filter((one) => one.registration === "writable" && one.failure?.kind !== "down");
  if (canStartSegments(quorums, writable.length, bookies.length)) return;
  const text = `The streams of ${path} need ${quorums.ackQuorumSize} of ${quorums.ensembleSize} bookies for each record; writable: ${writable.length}.`;
  yield critical("too-few-bookies", text, "Start the bookies that are down, or add some.");
}

function* routingProblems({ groups, nameServers, brokerProxies }: Snapshot): Iterable<Problem> {
  const listing = nameServers.filter(({ brokers }) => brokers !== undefined);
  const brokerGroups = groups.filter(({ role }) => role === "broker");
  const absent = new Set(listing.flatMap(({ report }) => report?.absentGroups ?? []));
  for (const name of absent) {
    if (brokerGroups.some((group) => group.name === name)) continue;
    const advice = "Start its brokers. If the group was removed, restart the name servers one at a time.";
    yield critical("group-absent", `No broker of group ${name} is registered.`, advice);
  }
  if (listing.length > 0 && brokerGroups.length === 0 && absent.size === 0)
    yield warning(
      "no-brokers",
      "No broker is registered.",
      "Start the brokers, and check their namesrvAddr.",
    );
  for (const group of brokerGroups) {
    const leader = leaderOf(group);
    if (leader === undefined) continue;
    const unaware = listing.filter(
      ({ brokers }) => !brokers?.some((one) => one.isLeader && hasAddress(leader, one.address)),
    );
    for (const server of unaware) {
      const text = `${called(server)} does not list the leader of ${groupTitle(group)}.`;
      const advice = "Brokers register within seconds. If this lasts, check their namesrvAddr.";
      yield (unaware.length === listing.length ? critical : warning)("no-route", text, advice, server);
    }
  }
  if (brokerProxies.length > 0 && !brokerProxies.some(mayServe))
    yield critical(
      "no-grpc-proxy",
      "No gRPC proxy is ready, so gRPC clients cannot reach the brokers.",
      "Start one, or see why it is not ready.",
    );
}
