import { type BookieCluster, bookiesOf, type Namespace, type Snapshot } from "../snapshot.ts";
import { canStartSegments, segmentCandidates } from "./bookie-safety.ts";
import { acceptsEntries, mayServe, rejectsConnections, underReplicated } from "./condition.ts";
import { critical, note, type Problem, warning } from "./problem.ts";
import { called, counted, listed } from "./wording.ts";

/** That of `LedgerClient`, and of BookKeeper's client. */
const ensembleSizeDefault = 3;
const bookieAdvice = "Start the bookies that are down, free disk space, or add a bookie.";

function* ledgerProblems(
  cluster: BookieCluster,
  { namespaces, bookieClusters }: Snapshot,
): Iterable<Problem> {
  const { root, servers, latestQuorums } = cluster;
  if (servers.some(({ registration }) => registration === "unknown")) return;
  const writable = servers.filter(acceptsEntries).length;
  if (writable === 0)
    return yield critical("no-bookies", `No bookie of ${root} is known to be writable.`, bookieAdvice);
  // Write proxies report their quorums, and can leave out bookies that are down.
  if (
    namespaces.some(
      (namespace) => namespace.hasHadProxies && bookiesOf(namespace, bookieClusters) === cluster,
    )
  )
    return;
  const needed =
    latestQuorums?.ensembleSize ?? (servers.length < ensembleSizeDefault ? 1 : ensembleSizeDefault);
  if (writable >= needed) return;
  const basis = latestQuorums === undefined ? "by default" : "like the latest one";
  yield critical(
    "too-few-bookies",
    `A new ledger of ${root} needs ${needed} bookies, ${basis}; writable: ${writable}.`,
    bookieAdvice,
  );
}

export function* clusterProblems(cluster: BookieCluster, snapshot: Snapshot): Iterable<Problem> {
  const { root, servers, isAutoRecoveryDisabled } = cluster;
  if (cluster.isRestoring)
    yield critical(
      "restoring",
      `The restore of ${root} has not finished, so clients refuse the cluster.`,
      "If it was interrupted, run `quorumlog restore` again.",
    );
  yield* ledgerProblems(cluster, snapshot);
  const unreadable = Math.max(0, ...servers.map(({ report }) => report?.bookie?.unreadableLedgers ?? 0));
  if (unreadable > 0)
    yield critical(
      "unreadable",
      `${counted(unreadable, "ledger")} of ${root} cannot be read: some entries have no reachable, intact copy.`,
      "Start the bookies that are down, with their disks; a new bookie does not help. `dlog bkshell listunderreplicated` names the ledgers, and a bookie logs those of which it has corrupt copies.",
    );
  const lacking = underReplicated(servers);
  if (lacking === undefined && servers.some(({ report }) => report !== undefined)) {
    const advice =
      "The audit runs within seconds after a bookie joins or leaves, if any bookie runs auto-recovery.";
    yield note(
      "not-audited",
      `It is not known yet whether all ledgers of ${root} have their copies.`,
      advice,
    );
  } else if (lacking !== undefined && lacking > unreadable) {
    const readable = lacking - unreadable;
    const text = `${counted(readable, "ledger")} of ${root} ${readable === 1 ? "is" : "are"} under-replicated.`;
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

export function* namespaceProblems(
  namespace: Namespace,
  clusters: readonly BookieCluster[],
): Iterable<Problem> {
  const { path, servers, hasHadProxies } = namespace;
  if (!servers.some(mayServe)) {
    const text = `No write proxy serves the namespace ${path}, so its streams accept no records.`;
    yield (hasHadProxies ? critical : note)(
      "no-write-proxy",
      text,
      "Start one with `quorumlog serve write-proxy`.",
    );
  }
  const overdue = servers.map(({ report }) => report?.overdueStreams).find((one) => (one?.count ?? 0) > 0);
  if (overdue !== undefined)
    yield note(
      "beyond-retention",
      `Expired records remain in ${counted(overdue.count, "stream")} of ${path}, such as ${listed(overdue.examples)}.`,
      "To delete them, remove expireIdleStreams=false from the write proxies. To keep them, raise logSegmentRetentionHours.",
    );
  // Such a proxy keeps its session, so no other takes over its streams.
  for (const proxy of servers.filter(rejectsConnections)) {
    const text = `The streams that ${called(proxy)} owns accept no records from new clients.`;
    yield critical("no-writes", text, "Renew its certificate, or restart it with a higher ulimit -n.", proxy);
  }
  const bookies = bookiesOf(namespace, clusters)?.servers;
  if (bookies === undefined || bookies.some(({ registration }) => registration === "unknown")) return;
  const writable = bookies.filter(acceptsEntries).map(({ name }) => name);
  for (const proxy of servers) {
    const { quorums, unreachable = [] } = proxy.report ?? {};
    if (quorums === undefined) continue;
    const suffice = (count: number): boolean => canStartSegments(quorums, count, segmentCandidates(bookies));
    if (!suffice(writable.length)) {
      const text = `The streams of ${path} need ${quorums.ackQuorumSize} of ${quorums.ensembleSize} bookies for each record; writable: ${writable.length}.`;
      return yield critical("too-few-bookies", text, bookieAdvice);
    }
    const lost = writable.filter((name) => unreachable.includes(name));
    if (lost.length === 0) continue;
    const severity = suffice(writable.length - lost.length) ? warning : critical;
    const text = `${called(proxy)} cannot reach ${counted(lost.length, "bookie")}: ${listed(lost)}.`;
    yield severity("cut-off", text, "Check the network between them, and the proxy's TLS settings.", proxy);
  }
}
