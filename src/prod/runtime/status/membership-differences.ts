import type { Logger } from "pino";
import { type GroupConfig, isObserver, type PeerAddress } from "../../../core/node/config.ts";
import type { MembershipDifference } from "./report.ts";

/** The latest configuration in a node's log. */
export interface LoggedMembers {
  readonly nodes: readonly PeerAddress[];
  readonly voters: readonly string[];
}

/** How a node's static configuration differs from its log, which decides. */
export function membershipDifferences(
  config: GroupConfig,
  { nodes, voters }: LoggedMembers,
): readonly MembershipDifference[] {
  const configured = [...config.peers, ...(config.observers ?? [])];
  const differences: MembershipDifference[] = [];
  const add = (code: string, node: string, predicate: string): void =>
    void differences.push({ code, node, text: `${node} ${predicate}` });
  for (const { node, address } of configured) {
    const member = nodes.find((logged) => logged.node === node);
    if (member === undefined) {
      add("not-member", node, "is configured, but the log does not list it as a member");
      continue;
    }
    if (isObserver(node, config) && voters.includes(node))
      add("has-vote", node, "is configured as an observer, but the log lists it as a voter");
    if (!isObserver(node, config) && !voters.includes(node))
      add("no-vote", node, "is configured as a voter, but the log lists it as a learner or observer");
    // A standalone metadata server has no peer port.
    if (member.address !== address && !address.endsWith(":0"))
      add("address", node, `is configured at ${address}, but the log lists it at ${member.address}`);
  }
  // A node that joins needs only its own address.
  if (config.join === true) return differences;
  const [only, ...more] = config.peers;
  if (only !== undefined && more.length === 0 && !isObserver(only.node, config) && voters.length > 1)
    add("alone", only.node, "is configured as the only voter, but the log lists others");
  for (const { node } of nodes)
    if (!configured.some((peer) => peer.node === node))
      add("not-configured", node, "is a member in the log, but is not configured");
  return differences;
}

const pollMs = 1_000;
/** The leader needs a moment to add an observer or to promote a learner. */
const pollsBeforeWarning = 3;

/**
 * Logs each difference once, and its end. An observer's vote is logged at once, because the quorum depends on it.
 * @returns a function that stops watching.
 */
export function logMembershipDifferences(
  differences: () => readonly MembershipDifference[],
  logger: Pick<Logger, "info" | "warn">,
): () => void {
  /** By text: the polls until the warning, which is negative afterwards. */
  let countdowns = new Map<string, number>();
  const poll = (): void => {
    const previous = countdowns;
    countdowns = new Map();
    for (const { code, text } of differences()) {
      const countdown = previous.get(text) ?? (code === "has-vote" ? 0 : pollsBeforeWarning);
      if (countdown === 0)
        logger.warn({ code }, `${text}. The log decides the members; see quorumlog status.`);
      countdowns.set(text, countdown - 1);
    }
    for (const [text, countdown] of previous)
      if (countdown < 0 && !countdowns.has(text)) logger.info(`resolved: ${text}`);
  };
  poll();
  const timer = setInterval(poll, pollMs).unref();
  return () => clearInterval(timer);
}
