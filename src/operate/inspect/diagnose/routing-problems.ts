import { hasAddress, type NameServer, type RaftGroup, type Snapshot } from "../snapshot.ts";
import { brokerPermits, leaderOf, mayServe } from "./condition.ts";

import { critical, type Problem, warning } from "./problem.ts";
import { called, groupTitle, listed } from "./wording.ts";

export function* routingProblems({ groups, nameServers, brokerProxies }: Snapshot): Iterable<Problem> {
  const listing = nameServers.filter(({ brokers }) => brokers !== undefined);
  const brokerGroups = groups.filter(({ role }) => role === "broker");
  const absent = new Set(listing.flatMap(({ report }) => report?.absentGroups ?? []));
  for (const name of absent) {
    if (brokerGroups.some((group) => group.name === name)) continue;
    const advice = `Start its brokers. If the group was removed, run \`quorumlog topic forget-brokers ${name}\`.`;
    yield critical("group-absent", `No broker of group ${name} is registered.`, advice);
  }
  if (listing.length > 0 && brokerGroups.length === 0 && absent.size === 0)
    yield critical(
      "no-brokers",
      "No broker is registered.",
      "Start the brokers, and check their namesrvAddr.",
    );
  for (const group of brokerGroups) {
    const leader = leaderOf(group);
    if (leader === undefined) continue;
    const unaware = listing.filter(
      ({ brokers }) => !brokers?.some((broker) => broker.isLeader && hasAddress(leader, broker.address)),
    );
    for (const server of unaware) {
      const text = `${called(server)} does not list the leader of ${groupTitle(group)}.`;
      const advice = "Brokers register within seconds. If this lasts, check their namesrvAddr.";
      yield (unaware.length === listing.length ? critical : warning)("no-route", text, advice, server);
    }
    const cutOff = brokerProxies.filter(({ report }) =>
      report?.unreachable?.some((address) => hasAddress(leader, address)),
    );
    const hasOthers = brokerProxies.some((proxy) => mayServe(proxy) && !cutOff.includes(proxy));
    for (const proxy of cutOff) {
      const text = `${called(proxy)} cannot reach the leader of ${groupTitle(group)}.`;
      const advice = "Check the network between them, and the proxy's TLS settings.";
      yield (hasOthers ? warning : critical)("cut-off", text, advice, proxy);
    }
  }
  yield* permissionProblems(brokerGroups, listing);
  if (brokerProxies.length > 0 && !brokerProxies.some(mayServe))
    yield critical(
      "no-grpc-proxy",
      "No gRPC proxy is ready, so gRPC clients cannot reach the brokers.",
      "Start one, or see why it is not ready.",
    );
}

/** Operators drain a group by forbidding sends, which then go to the others. */
function* permissionProblems(
  groups: readonly RaftGroup[],
  nameServers: readonly NameServer[],
): Iterable<Problem> {
  const wipedAt = ({ name }: RaftGroup): readonly NameServer[] =>
    nameServers.filter(({ report }) => report?.unwritableGroups?.includes(name));
  const takesSends = (group: RaftGroup): boolean =>
    brokerPermits(leaderOf(group)?.report, "write") &&
    wipedAt(group).length < Math.max(1, nameServers.length);
  const severity = groups.some(takesSends) ? warning : critical;
  const advice = "Unless that is intended, set brokerPermission=6 and restart its brokers.";
  for (const group of groups) {
    const title = groupTitle(group);
    const leader = leaderOf(group);
    if (!brokerPermits(leader?.report, "write"))
      yield severity("no-writes", `${title} rejects sends: brokerPermission forbids them.`, advice, leader);
    if (!brokerPermits(leader?.report, "read"))
      yield critical(
        "no-reads",
        `${title} delivers no messages: brokerPermission forbids it.`,
        advice,
        leader,
      );
    const wiped = wipedAt(group).map(({ name }) => name);
    if (wiped.length > 0)
      yield severity(
        "no-writes",
        `The routes of ${title} are read-only at ${listed(wiped)}.`,
        "Unless that is intended, run `mqadmin addWritePerm`.",
      );
  }
}
