import { getU32 } from "../base/bytes.ts";
import { bodyOf, type Entry } from "../base/entry.ts";
import { sessionsCeiling } from "./limits.ts";

const bodyBytes = 4;

/**
 * The body of an entry that opens a session: the proposing leader's `sessionsMax`, as 4 big-endian bytes.
 *
 * The set of live sessions decides what an append means, so it must follow from the log alone. A local
 * setting would break that: an operator may change it across a restart or on one node first, and the same log
 * would then evict different sessions.
 */
export function openingBody(sessionsMax: number): Uint8Array {
  const body = new Uint8Array(bodyBytes);
  new DataView(body.buffer).setUint32(0, sessionsMax);
  return body;
}

/**
 * The session limit that a session-opening entry sets.
 *
 * This version writes only four bytes with a value in range, or a `SessionKey`. Anything else must still mean the same on every
 * node, and must not stop any. A value out of range is clamped. A body of another length evicts no session,
 * because a session that lives too long is harmless.
 * @param localLimit this node's limit, used for the empty bodies that earlier versions wrote.
 */
export function sessionsMaxOf(entry: Entry, localLimit: number): number {
  const body = bodyOf(entry);
  if (body.length === 0) return localLimit;
  if (body.length !== bodyBytes) return sessionsCeiling;
  return Math.min(Math.max(getU32(body, 0), 1), sessionsCeiling);
}
