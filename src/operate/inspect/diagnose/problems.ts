import { clientAddressOf, type Server, type Snapshot, serversOf } from "../snapshot.ts";
import { backlogProblems } from "./backlog-problems.ts";
import { isStalled, mayServe, unfit } from "./condition.ts";
import { groupProblems, hasQuorum } from "./group-problems.ts";
import { jobProblems } from "./job-problems.ts";
import { critical, type Problem, warning } from "./problem.ts";
import { routingProblems } from "./routing-problems.ts";
import { clusterProblems, namespaceProblems } from "./stream-problems.ts";
import { versionProblems } from "./version-problems.ts";
import { bytesText, called, counted } from "./wording.ts";

/** For each limiting resource: its name in a sentence, and the remedy. */
const overloadCauses = new Map<string, readonly [string, string]>([
  ["cpu", ["its CPU", "give the server a faster core, or write in larger batches"]],
  ["disk", ["its disk", "use faster disks"]],
  ["replication", ["replication", "check the network and the disks of the other members"]],
  ["bookies", ["the path to the bookies", "check the network and the disks of the bookies, or add bookies"]],
]);

const severities = ["critical", "warning", "note"] as const;
const diskShareMax = 0.85;
const certificateDaysMin = 30;
const renewAdvice = "Run `quorumlog certs --renew`, and copy the files to the servers, which reload them.";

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
    ...bookieClusters.flatMap((cluster) => [...clusterProblems(cluster, snapshot)]),
    ...versionProblems(servers),
  ];
  return severities.flatMap((severity) => all.filter((problem) => problem.severity === severity));
}

function* serverProblems(server: Server, snapshot: Snapshot): Iterable<Problem> {
  const { report, failure, addresses, name } = server;
  const who = called(server);
  if (report === undefined) {
    const port = clientAddressOf(server) ?? `peer port ${addresses[0]}`;
    const where = addresses[0] === undefined || port === name ? who : `${who} (${port})`;
    if (failure?.code === "certificate")
      return yield warning(
        "certificate",
        `No client can connect to ${where}: ${failure.why}.`,
        renewAdvice,
        server,
      );
    if (failure?.code === "split")
      return yield critical(
        "split-group",
        `${where} serves a separate copy of its group, with another leader and different data.`,
        "Several nodes were restored, or the former group still runs. Choose the copy to keep: a restored one lacks what was written after the backup. Stop the servers of the others, set their directories aside, and start them with empty ones.",
        server,
      );
    if (failure?.code === "former")
      return yield warning(
        "down",
        `${where} is down: ${failure.why}.`,
        "Start it with an empty directory.",
        server,
      );
    const { kind, why } = failure ?? { kind: "silent", why: "it was not asked" };
    const advice = {
      down: `Start it. ${ifLost(server, snapshot)}`,
      silent: "Check whether its process is paused or overloaded, and whether its machine can be reached.",
      refused: "Check --tls-ca, --tls-cert, --cluster-tls and the access keys.",
      "no-report": "Check it with its own tools, or upgrade it.",
    }[kind];
    const text = kind === "down" && failure?.code === undefined ? "is down" : `${unfit(server)}: ${why}`;
    return yield warning(kind, `${where} ${text}.`, advice.trim(), server);
  }
  const { notReady, notReadyCodes = [], disk, certificateDays, broker, failingTasks = [] } = report;
  // The group's own problem says that it has no leader.
  const reasons = notReady.filter(
    (_, at) => notReadyCodes[at] !== "no-leader" && notReadyCodes[at] !== "no-quorum",
  );
  if (reasons.length > 0)
    yield warning("not-ready", `${who} is not ready: ${reasons.join("; ")}.`, readyAdvice(server), server);
  if (disk !== undefined && isStalled(server)) {
    const text = `The disk of ${who} has not completed an operation for ${Math.round(disk.stalledSeconds)} s.`;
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
  yield* jobProblems(server);
  yield* backlogProblems(server, broker?.diskShortage !== undefined || share > diskShareMax);
  for (const { group, topic, limit, longestKey } of broker?.stoppedGroups ?? []) {
    if (longestKey !== undefined) {
      const key = longestKey.name === undefined ? "one key" : `the key ${JSON.stringify(longestKey.name)}`;
      const text = `The consumer group ${group} has reached the limit of ${limit} unacknowledged messages of ${topic} on ${who}, with ${counted(longestKey.blocked, "message")} waiting behind ${key}. A message that must wait for its key now stops its queue.`;
      const advice = "Fix or speed up the consumers of that key, or raise maxUnacknowledgedMessages.";
      yield warning("group-stopped", text, advice, server);
      continue;
    }
    const text = `The consumer group ${group} gets no new messages of ${topic} from ${who}, because it has reached the limit of ${limit} unacknowledged messages.`;
    const advice =
      "Fix the consumers that fail, or raise maxUnacknowledgedMessages, which applies once an upgrade is finalized.";
    yield warning("group-stopped", text, advice, server);
  }
  if (certificateDays !== undefined && certificateDays < certificateDaysMin) {
    const when = certificateDays < 0 ? "has expired" : `expires in ${counted(certificateDays, "day")}`;
    yield warning("certificate", `The certificate of ${who} ${when}.`, renewAdvice, server);
  }
  if (report.overload !== undefined) {
    const { resource, waitMs } = report.overload;
    const [limit, remedy] = overloadCauses.get(resource) ?? [resource, "add capacity"];
    const text = `Writes to ${who} exceed its capacity, which ${limit} limits. They wait for up to ${(waitMs / 1_000).toFixed(1)} s, or are refused.`;
    yield warning(
      "overloaded",
      text,
      `Reduce the rate of writes, or ${remedy}. No acknowledged write is lost.`,
      server,
    );
  }
  const clocks = (report.disagreeingClocks ?? []).map(
    ({ peer, offsetSeconds }) =>
      `${Math.abs(offsetSeconds)} s ${offsetSeconds > 0 ? "behind" : "ahead of"} that of ${peer}`,
  );
  if (clocks.length > 0) {
    const advice =
      "Synchronize the clocks, for example with NTP. One wrong clock deletes no data, but it dates new data wrongly.";
    yield warning("clock-offset", `The clock of ${who} is ${clocks.join(", and ")}.`, advice, server);
  }
  for (const { task, failures, code, message } of failingTasks) {
    const text = `The task ${task} of ${who} has failed ${counted(failures, "time")} in a row: ${message} (${code}).`;
    yield warning(
      "task-failing",
      text,
      "Remove the cause; the task retries automatically. The server's log has details.",
      server,
    );
  }
}

function ifLost(server: Server, { groups, namespaces }: Snapshot): string {
  const { role } = server;
  const isIn = ({ servers }: { readonly servers: readonly Server[] }): boolean => servers.includes(server);
  if (role === "bookie") return "If it is gone for good, run `dlog bkshell decommissionbookie` for it.";
  if (role === "broker-proxy") return "If it is gone for good, this clears within 10 minutes.";
  if (role === "write-proxy") {
    const hasOthers = namespaces.find(isIn)?.servers.some(mayServe) === true;
    return hasOthers ? "Other proxies take over its streams." : "";
  }
  const group = groups.find(isIn);
  if (group !== undefined && !hasQuorum(group))
    return "Keep its directory: without a quorum, it cannot fetch its data from the others.";
  return role === "name-server" ? "" : "If its disk is lost, start it with an empty directory.";
}

function readyAdvice({ report }: Server): string {
  const state = report?.raft?.standing;
  if (state === "failed") return "Read its log. Repair or replace the disk, and restart it.";
  if (state === "damaged") return "It fetches intact records from its peers. Check its disk.";
  if (state === "wiped") return "Wait until it has caught up, and stop no other member meanwhile.";
  return "If this lasts, read its log.";
}
