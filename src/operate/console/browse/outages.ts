import { groupProblems } from "../../inspect/diagnose/group-problems.ts";
import type { Problem } from "../../inspect/diagnose/problem.ts";
import { clusterProblems, namespaceProblems } from "../../inspect/diagnose/stream-problems.ts";
import {
  bookiesOf,
  type Namespace,
  type RaftGroup,
  type RegisteredBroker,
  type Snapshot,
} from "../../inspect/snapshot.ts";
import type { Notice } from "../../page/api.ts";

/** The problems of `quorumlog status` during which a service stores nothing. */
const outageCodes = [
  "no-quorum",
  "no-leader",
  "no-writes",
  "no-bookies",
  "too-few-bookies",
  "no-write-proxy",
];

const outagesAmong = (problems: Iterable<Problem>): readonly Notice[] =>
  [...problems].filter(({ severity, code }) => severity === "critical" && outageCodes.includes(code));

export const groupOutages = (group: RaftGroup): readonly Notice[] => outagesAmong(groupProblems(group));

export function namespaceOutages(namespace: Namespace, snapshot: Snapshot): readonly Notice[] {
  const { groups, bookieClusters } = snapshot;
  const bookies = bookiesOf(namespace, bookieClusters);
  const ensembles = groups.filter(
    ({ role, metadata }) => role === "metadata" && (!metadata || metadata === namespace.metadata),
  );
  return [
    ...ensembles.flatMap(groupOutages),
    ...outagesAmong(bookies === undefined ? [] : clusterProblems(bookies, snapshot)),
    ...outagesAmong(namespaceProblems(namespace, bookieClusters)),
  ];
}

/** The registered leader of each broker group, and the names of the known groups without one. */
export function brokerGroupsOf({ nameServers }: Snapshot): {
  readonly leaders: readonly RegisteredBroker[];
  readonly missing: readonly string[];
} {
  const registered = nameServers.flatMap(({ brokers = [] }) => brokers);
  const absent = nameServers.flatMap(({ report }) => report?.absentGroups ?? []);
  const names = [...new Set([...registered.map(({ group }) => group), ...absent])].sort();
  const leaderOf = (name: string) => registered.find(({ group, isLeader }) => group === name && isLeader);
  return {
    leaders: names.flatMap((name) => leaderOf(name) ?? []),
    missing: names.filter((name) => leaderOf(name) === undefined),
  };
}

export function brokerOutages(snapshot: Snapshot): readonly Notice[] {
  const { missing } = brokerGroupsOf(snapshot);
  const others = snapshot.groups.filter(({ role, name }) => role === "broker" && !missing.includes(name));
  return [
    ...missing.map((name) => ({
      severity: "critical",
      text: `The broker group ${name} is down.`,
      advice: `Its topics, messages and counts are missing here. Start its brokers or, if it is gone for good, run \`quorumlog topic forget-brokers ${name}\`.`,
    })),
    ...others.flatMap(groupOutages),
  ];
}
