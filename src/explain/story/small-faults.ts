import type { FaultEvent } from "../../core/io/trace.ts";
import { took } from "./lines.ts";

/** Where a fault of one frame or one disk operation occurred, and its duration if it has one. */
interface FaultSite {
  readonly node: string;
  readonly from: string;
  readonly to: string;
  readonly lasts: string;
}

/**
 * Random faults that occur in their thousands. They are reported only in a shrunk run, where each one
 * matters. `detail` holds the site, the sequence number and the random value: `n0>n2/peer-bulk#3`, `n1#14
 * 88041`.
 */
const sentences: { readonly [fault: string]: (place: FaultSite) => string } = {
  loss: ({ from, to }) => `a message from ${from} to ${to} is lost`,
  duplicate: ({ from, to }) => `a message from ${from} to ${to} arrives twice`,
  reset: ({ from, to }) => `the connection from ${from} to ${to} breaks`,
  stall: ({ from, to, lasts }) => `the stream from ${from} to ${to} stalls for ${lasts}`,
  late: ({ from, to, lasts }) => `a message from ${from} to ${to} is delayed by ${lasts}`,
  refuse: ({ from, to }) => `${to} refuses a connection from ${from}`,
  "half-open": ({ from, to }) => `${to} does not notice that its connection with ${from} broke`,
  "postgres.resetAfterCommit": ({ from, to }) =>
    `${to} commits, and the connection from ${from} breaks before the response`,
  "postgres.tooManyConnections": ({ from, to }) => `${to} has no free connection for ${from}`,
  "client-pause": ({ node, lasts }) => `${node} is paused for ${lasts} before it handles a message`,
  "blocking-handler": ({ node, lasts }) => `a callback blocks ${node} for ${lasts}`,
  "slow-disk-operation": ({ node, lasts }) => `${node}'s disk takes ${lasts} longer than usual`,
  "stalled-disk": ({ node, lasts }) => `${node}'s disk stalls for ${lasts}`,
  "io-error": ({ node }) => `a disk operation fails on ${node}`,
  "read-error": ({ node }) => `a read fails on ${node}`,
  "write-error": ({ node }) => `a write fails on ${node}`,
  "sync-error": ({ node }) => `a sync fails on ${node}`,
  "unsynced-survives": ({ node }) => `some of ${node}'s unsynced data survives`,
  "bit-rot": ({ node }) => `part of ${node}'s disk is corrupt when it starts`,
  rot: ({ node }) => `part of ${node}'s disk is corrupted`,
  "stale-read": ({ node }) => `${node} reads stale data`,
  "misdirected-read": ({ node }) => `${node} reads data from the wrong position`,
  "misdirected-write": ({ node }) => `a write on ${node} lands at the wrong position`,
};

export function isSmall({ fault }: FaultEvent): boolean {
  return fault in sentences;
}

export function smallFaultText({ fault, node, detail }: FaultEvent): string {
  const [place = "", drawn = "0"] = detail.split(" ");
  const [from = "", to = ""] = place.replace(/[/#].*$/, "").split(">");
  return sentences[fault]?.({ node, from, to, lasts: took(Number(drawn)) }) ?? "";
}
