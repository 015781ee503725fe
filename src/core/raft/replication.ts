import {
  type Entry,
  type EntryContent,
  encodeEntries,
  endOf,
  entryBodyBytesMax,
  type LogEnd,
  recordBytes,
} from "../base/entry.ts";
import type { FaultCode } from "../base/errors.ts";
import { trimWindow } from "./commit.ts";
import {
  clearDiskLag,
  forgetSlowSyncs,
  hasTooManyUnsynced,
  noteDiskLag,
  timeSync,
  updateDiskLag,
} from "./disk-lag.ts";
import { majorityHasSpace } from "./disk-space.ts";
import type { Progress } from "./progress.ts";
import { type RaftState, saveHardState, send, traceBacklog, traceMatch } from "./state.ts";
import { retransmitTimeout, silenceMax } from "./timeouts.ts";
import { mayPropose, newProgress, noteMembers } from "./voters.ts";

/** The leader's side of Raft §5.3; the follower's is in `follower.ts`. */

const noEntries: readonly Entry[] = [];

/** Starts leading: resets the followers' progress and appends the term's no-op. */
export function startLeading(s: RaftState): void {
  s.progress.clear();
  s.round = 0;
  for (const peer of s.peers) {
    s.progress.set(peer, newProgress(s, peer));
  }
  s.termStart = s.log.lastIndex + 1;
  clearDiskLag(s);
  forgetSlowSyncs(s);
  s.roundTime.cancel();
  s.quorumDeadline = s.now + silenceMax(s);
  // Raft §8: a blank no-op at the start of the term, so that the leader finds out which entries are committed.
  appendContents(s, [{ kind: "no-op", body: new Uint8Array(0), session: 0, sequence: 0 }]);
  beginRound(s);
  pumpAll(s);
}

function appendContents(s: RaftState, contents: readonly EntryContent[]): readonly Entry[] {
  const { log } = s;
  const end = { index: log.lastIndex, term: log.lastTerm, chainCrc: log.chainCrc, pos: log.endPos };
  const entries = encodeEntries(end, s.term, contents, s.allocator);
  log.append(entries);
  timeSync(s);
  noteMembers(s, entries);
  saveHardState(s);
  s.out.push({ type: "append", entries });
  if (s.trace.detailed) {
    s.trace.emit({ kind: "append", node: s.self, group: s.group, term: s.term, entries });
  }
  return entries;
}

/** Appends or rejects a proposal as a whole. With `more`, sending is deferred until `flush`. */
export function propose(
  s: RaftState,
  request: number,
  contents: readonly EntryContent[],
  more: boolean,
): void {
  const rejection = rejectionCode(s, contents);
  if (rejection === undefined) {
    s.out.push({ type: "proposed", request, entries: appendContents(s, contents) });
    const size = s.log.endPos - s.committedPos;
    traceBacklog(s, s.peakUncommittedBytes, { what: "uncommitted-bytes", size, last: 0 });
    const unsynced = s.log.unsyncedBytes;
    traceBacklog(s, s.peakUnsyncedBytes, { what: "unsynced-bytes", size: unsynced, last: 0 });
  } else s.out.push({ type: "propose-failed", request, code: rejection });
  if (!more) pumpAll(s);
}

function rejectionCode(s: RaftState, contents: readonly EntryContent[]): FaultCode | undefined {
  if (s.role !== "leader") return "not-leader";
  // Dissertation §3.10: the leader stops accepting client requests during a transfer.
  if (s.transfer !== undefined) return "leader-transferring";
  // Configuration entries are exempt: they do not come from clients, and they may free space on a full disk.
  const configurationOnly = contents.every(({ kind }) => kind === "configuration");
  if (!mayPropose(s, contents)) return "leader-not-ready";
  if (s.intake === "read-only" && !configurationOnly) return "read-only";
  if ((s.intake === "full" || !majorityHasSpace(s)) && !configurationOnly) return "disk-full";
  let added = 0;
  for (const content of contents) {
    if (content.body.length > entryBodyBytesMax) return "entry-too-large";
    added += recordBytes(content);
  }
  const { uncommittedBytesMax, uncommittedEntriesMax, unsyncedBytesMax } = s.config;
  if (s.log.unsyncedBytes + added > unsyncedBytesMax || hasTooManyUnsynced(s, contents.length)) {
    noteDiskLag(s);
    return "pending-full";
  }
  const bytes = s.log.endPos - s.committedPos + added;
  const entries = s.log.lastIndex - s.commitIndex + contents.length;
  return bytes > uncommittedBytesMax || entries > uncommittedEntriesMax ? "pending-full" : undefined;
}

/**
 * Where to start probing a follower after its connection was lost. If it has not responded in this term,
 * start at the end of the log: a probe at the first entry would succeed, and the whole log would be resent.
 */
export function probeStartIndex(s: RaftState, p: Progress): number {
  return (p.matchIndex === -1 ? s.log.lastIndex : p.matchIndex) + 1;
}

/** Sends every follower as much as flow control allows. */
export function pumpAll(s: RaftState): void {
  for (const progress of s.progress.values()) pump(s, progress);
}

export function pump(s: RaftState, p: Progress): void {
  while (p.loadFirst === -1) {
    if (p.state === "probe") {
      if (!p.probeSent) sendNext(s, p);
      return;
    }
    if (p.nextIndex > s.log.lastIndex || p.inFlightFull || !p.window.hasRoom || !sendNext(s, p)) return;
  }
}

/** Sends the entries from nextIndex on, or requests them from disk. @returns whether a message was sent. */
function sendNext(s: RaftState, p: Progress): boolean {
  const { log, config } = s;
  // The follower may already have the entries that we removed. Probe at our log's start to find out.
  if (p.nextIndex <= log.start.index) p.toProbe(log.start.index + 1);
  const previous = p.nextIndex - 1;
  const availableBytes = config.inFlightBytesMax - p.inFlightBytes;
  if (!log.hasEndInMemory(previous)) {
    // Entry sizes are unknown until they are read, so require space for one full message.
    if (p.inFlightCount > 0 && availableBytes < config.messageBytesMax) return false;
    p.loadFirst = p.nextIndex;
    // An empty probe needs only the end of the preceding entry.
    const roomBytes = p.state === "probe" ? 0 : Math.ceil(p.window.windowBytes) - p.inFlightBytes;
    const loadBytesMax = Math.max(config.messageBytesMax, Math.min(roomBytes, config.loadBytesMax));
    const bytes = sendsEmptyProbe(s, p) ? 1 : Math.min(availableBytes, loadBytesMax);
    s.out.push({ type: "load", peer: p.peer, first: p.nextIndex, bytes });
    return false;
  }
  if (p.inFlightCount > 0) {
    // Wait for another response rather than send many small messages instead of a few full ones.
    const pending = log.endPos - log.posAfter(previous);
    const first = log.entryAt(p.nextIndex)?.size ?? 0;
    if (availableBytes < Math.max(first, Math.min(pending, config.messageBytesMax))) return false;
  }
  const bytesMax = Math.min(availableBytes, config.messageBytesMax);
  const entries = sendsEmptyProbe(s, p)
    ? noEntries
    : log.slice(p.nextIndex, bytesMax, config.messageEntriesMax);
  sendAppend(
    s,
    p,
    previous,
    log.termAt(previous) ?? 0,
    log.chainAt(previous),
    log.posAfter(previous),
    entries,
  );
  return true;
}

/** A probe carries no entries if the previous one was rejected or is unanswered, or if the follower is unresponsive. */
function sendsEmptyProbe(s: RaftState, p: Progress): boolean {
  return p.state === "probe" && (p.isNextProbeEmpty || s.now - p.heardAt >= silenceMax(s));
}

function sendAppend(
  s: RaftState,
  p: Progress,
  prevIndex: number,
  prevTerm: number,
  prevChainCrc: number,
  prevPos: number,
  entries: readonly Entry[],
): void {
  p.commitSent = s.commitIndex;
  p.commitNotice.carriedByAppend();
  if (entries.length > 0) p.ackTime.sent(prevIndex + entries.length, s.now);
  if (p.state === "probe") {
    p.probeSent = true;
    if (entries.length > 0) p.isNextProbeEmpty = true;
    p.waitingSince = s.now;
  } else {
    const last = entries[entries.length - 1];
    if (last !== undefined) {
      const bytes = last.pos + last.size - prevPos;
      p.sent(endOf(last), bytes, s.now);
      traceBacklog(s, p.peakInFlightBytes, { what: "in-flight-bytes", size: p.inFlightBytes, last: bytes });
    }
  }
  send(s, p.peer, {
    type: "append-entries",
    term: s.term,
    prevIndex,
    prevTerm,
    prevChainCrc,
    prevPos,
    commitIndex: s.commitIndex,
    entries,
  });
}

/** Handles entries that were read from disk for a follower. */
export function loaded(s: RaftState, p: Progress, before: LogEnd, entries: readonly Entry[]): void {
  const first = p.loadFirst;
  p.loadFirst = -1;
  const fits =
    first === p.nextIndex &&
    before.index === first - 1 &&
    s.log.termAt(before.index) === before.term &&
    entries.every((entry) => s.log.termAt(entry.index) === entry.term);
  if (first !== p.nextIndex) {
    // A response changed nextIndex during the read. Load what is needed now.
    pump(s, p);
  } else if (fits && entries.length > 0) {
    if (p.state === "replicate" || !p.probeSent) sendLoaded(s, p, before, entries);
    pump(s, p);
  } else {
    p.pause(Math.max(p.nextIndex, p.matchIndex + 1), s.now);
  }
}

/** Sends loaded entries in as many messages as needed, or in just one while probing. */
function sendLoaded(s: RaftState, p: Progress, before: LogEnd, entries: readonly Entry[]): void {
  const { messageBytesMax, messageEntriesMax } = s.config;
  let end = before;
  for (let from = 0; from < entries.length;) {
    let to = from;
    let bytes = 0;
    for (; to < entries.length && to - from < messageEntriesMax; to++) {
      bytes += entries[to]?.size ?? 0;
      // An oversized entry is sent alone.
      if (to > from && bytes > messageBytesMax) break;
    }
    const taken = sendsEmptyProbe(s, p) ? noEntries : entries.slice(from, to);
    sendAppend(s, p, end.index, end.term, end.chainCrc, end.pos, taken);
    const last = taken[taken.length - 1];
    if (last === undefined || p.state === "probe" || p.inFlightFull || !p.window.hasRoom) return;
    end = endOf(last);
    from = to;
  }
}

/** Starts a heartbeat round, which asks every follower to confirm this leader. */
export function beginRound(s: RaftState): void {
  s.round += 1;
  s.roundTime.start(s.round, s.now);
  s.heartbeatDeadline = s.now + s.config.heartbeatInterval;
  // With no followers, heartbeats can be rare. A node that joins later gets the next round.
  if (s.progress.size === 0) s.heartbeatDeadline = s.now + s.config.electionTimeoutMax;
  for (const progress of s.progress.values()) sendHeartbeat(s, progress);
}

function sendHeartbeat(s: RaftState, p: Progress): void {
  // Never beyond the follower's match index, so that it needs no log check.
  const commitIndex = Math.min(s.commitIndex, p.matchIndex);
  p.commitSent = Math.max(p.commitSent, commitIndex);
  p.commitNotice.sent();
  send(s, p.peer, { type: "heartbeat", term: s.term, commitIndex, round: s.round });
}

/**
 * Sends the commit index unless a recent message carried it, so that the follower's readers need not wait for
 * a heartbeat. It is delayed if the next AppendEntries is likely to carry it.
 */
export function sendCommitIndex(s: RaftState, p: Progress): void {
  const isNews = p.commitSent < Math.min(s.commitIndex, p.matchIndex);
  if (isNews && !p.commitNotice.delay(s.now)) sendHeartbeat(s, p);
}

/** Sends the delayed commit indexes that no AppendEntries has carried in time. */
export function sendDelayedCommitIndexes(s: RaftState): void {
  for (const p of s.progress.values()) if (p.commitNotice.expire(s.now)) sendHeartbeat(s, p);
}

export function broadcastCommitIndex(s: RaftState): void {
  for (const progress of s.progress.values()) sendCommitIndex(s, progress);
}

/**
 * Asks the followers that have been silent whether entries were lost. The link may just be slow, so the entries are not
 * sent again: an empty AppendEntries follows them on their connection, and is rejected unless they have arrived.
 */
export function retransmit(s: RaftState): void {
  for (const p of s.progress.values()) {
    if (s.now - p.waitingSince < retransmitTimeout(s, p)) continue;
    p.waitingSince = s.now;
    if (p.state === "replicate") {
      const { index, term, chainCrc, pos } = p.sentEnd;
      sendAppend(s, p, index, term, chainCrc, pos, noEntries);
    } else {
      p.probeSent = false;
      pump(s, p);
    }
  }
}

/** The leader's own disk synced. */
export function leaderSynced(s: RaftState): void {
  traceMatch(s, s.log.durableIndex);
  updateDiskLag(s);
  trimWindow(s);
}
