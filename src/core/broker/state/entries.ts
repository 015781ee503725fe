import { getU16, getU64, putU16 } from "../../base/bytes.ts";
import { borrowingUtf8 } from "../../base/utf8.ts";
import { noOutcome } from "../../commitlog/application.ts";
import type { QueueEntry } from "../index/run-builder.ts";
import { remembering, transientBytes } from "../protocol/buffers.ts";
import { permissions, propertyNames } from "../protocol/codes.ts";
import { encodeMessage, hashOf, type NewMessage } from "../protocol/message.ts";
import type { PeerChange } from "../protocol/missing-groups.ts";
import type { CopiedRange } from "./copied-ranges.ts";
import type { Letter } from "./dead-letter-states.ts";
import type { Sweep } from "./delayed-messages.ts";
import type { Receipt } from "./deliveries.ts";
import type { FailureReport } from "./failures.ts";
import type { GroupDeletion, GroupUpdate, OffsetReset } from "./group-state.ts";
import type { LockChange } from "./lock-table.ts";
import type { Delivery, DeliveryCopy, Parking } from "./open-deliveries.ts";
import type { QueueStart } from "./queues.ts";
import type { Adoption, Take } from "./takes.ts";
import type { Abort, Checks, Half } from "./transaction-table.ts";

export interface Topic {
  readonly name: string;
  readonly readQueues: number;
  readonly writeQueues: number;
  readonly permission: number;
  /** Set by its creation in format 5, and never changed. See `queueOfGroup`. */
  readonly mixesHashes?: true;
  /** These two are stored for tools, in format 2. */
  readonly order?: true;
  readonly attributes?: { readonly [name: string]: string };
}

/** The number of queues of a topic for which none is specified. */
export const defaultQueueCount = 8;
export const topicWithDefaults = (name: string, queues: number): Topic => ({
  name,
  readQueues: queues,
  writeQueues: queues,
  permission: permissions.read | permissions.write,
});

export interface ConsumerOffset {
  readonly group: string;
  readonly topic: string;
  readonly queue: number;
  readonly offset: number;
}

export interface OffsetCommit extends ConsumerOffset {
  /** From format 4: a pull consumer reports its progress. Otherwise a tool moves the group. */
  readonly isProgress?: true;
}

/** Acknowledges a message or, with `until`, changes its deadline. */
export interface ReceiptChange extends Receipt {
  readonly until?: number;
  /** As in `Delivery`. */
  readonly hasFailed?: true;
  /** Releases up to 0.5 ignore it. */
  readonly parking?: Parking;
  /** From format 5, with `until`. */
  readonly failure?: FailureReport;
  /** As in `Delivery`: the pop to which a surplus passes. */
  readonly popId?: string;
}

/** A dead letter that is replayed or discarded without a pop. `id` is its commit log offset. */
export type ResolvedLetter = Letter & { readonly id: number };

/** Where a group begins in each queue of a topic, unless it has progress on that topic. */
export interface GroupStart {
  readonly group: string;
  readonly topic: string;
  readonly offsets: readonly number[];
  /** The store time that the offsets stand for, in milliseconds since the Unix epoch. */
  readonly time: number;
  /** The position of the state in which the leader found the offsets. */
  readonly seenAt: number;
}

/** What the state machine needs to know about a message, besides the message itself. */
export interface MessageNote {
  /** If the topic does not exist, create it with this many queues. */
  readonly queues?: number;
  readonly tag?: number;
  readonly order?: number;
  /** Its queue follows from `order`. */
  readonly hashed?: true;
  /**
   * When the message is due, in milliseconds since the Unix epoch. A second entry then adds it to its queue.
   */
  readonly due?: number;
  /** Marks the second entry of a delayed message, and holds the commit log offset of the first. */
  readonly released?: number;
  /** Accompanies `released` in format 2. */
  readonly sweep?: Sweep;
  /** Acknowledges the message in flight that this one, a retry or a dead letter, replaces. */
  readonly settles?: Receipt;
  /** From format 5: finishes the dead letter that this retry replaces. */
  readonly replays?: ResolvedLetter;
  /** Marks a half message, which starts a transaction and is not added to its queue. */
  readonly half?: Half;
  /** Marks the copy that decides a transaction, and holds the commit log offset of the half message. */
  readonly commits?: number;
  readonly discards?: number;
  /** Marks a copy that replaces an entry which retention is about to delete. In format 3. */
  readonly carries?: Carried;
}

/** A message that the group still owes. `id` is the commit log offset of its first entry. */
export type Carried = { readonly id: number } & (
  | { readonly kind: "half" }
  /** `sweeps` is their number when the leader found the message waiting. */
  | { readonly kind: "delayed"; readonly due: number; readonly sweeps: number }
  | ({ readonly kind: "popped" } & Omit<Receipt, "attempt" | "topic" | "queue"> &
      Pick<DeliveryCopy, "lapsedAt">)
  /** From format 5: a message that stays in its queue, with what the index has on it. */
  | ({ readonly kind: "queued"; readonly offset: number } & Omit<QueueEntry, "commitLogOffset"> &
      Pick<CopiedRange, "pass">)
);

/** The hashes by which queues and consumers select a message without reading it. */
export function noteFor(properties: ReadonlyMap<string, string>): MessageNote {
  const tag = hashOf(properties.get(propertyNames.tag));
  const order = hashOf(properties.get(propertyNames.messageGroup));
  if (order === 0) return tag === 0 ? {} : { tag };
  return tag === 0 ? { order } : { tag, order };
}

/** The first byte of an entry. */
export const kinds = {
  barrier: 0,
  message: 1,
  topic: 2,
  offsets: 3,
  take: 4,
  receipt: 5,
  deleteTopic: 6,
  expire: 7,
  upgrade: 8,
  trim: 9,
  postpone: 10,
  upgradeToThree: 11,
  upgradeToFour: 12,
  adoption: 13,
  acknowledgements: 14,
  upgradeToFive: 15,
  groups: 16,
  deleteGroup: 17,
  reset: 18,
  abort: 20,
  checks: 21,
  restore: 22,
  locks: 23,
  discard: 30,
  start: 31,
  peers: 32,
} as const;
const encoder = new TextEncoder();
const decoder = new TextDecoder();
const noteUtf8 = borrowingUtf8();

export const toJson = (value: unknown): Uint8Array => encoder.encode(JSON.stringify(value));
export const fromJson = <T>(bytes: Uint8Array): T => JSON.parse(decoder.decode(bytes)) as T;

function entry(kind: number, content: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + content.length);
  bytes[0] = kind;
  bytes.set(content, 1);
  return bytes;
}

/** A no-op. Once a leader has applied it, it has applied all entries from earlier terms. */
export const barrier: Uint8Array = entry(kinds.barrier, noOutcome);

/** @param message is encoded in place, unless it is encoded already. */
export function messageEntry(message: Uint8Array | NewMessage, note: MessageNote): Uint8Array {
  const head = noteUtf8(JSON.stringify(note));
  let bytes = noOutcome;
  const allocate = (length: number): Uint8Array => {
    bytes = transientBytes(3 + head.length + length);
    bytes[0] = kinds.message;
    putU16(bytes, 1, head.length);
    bytes.set(head, 3);
    return bytes.subarray(3 + head.length);
  };
  if (message instanceof Uint8Array) allocate(message.length).set(message);
  else encodeMessage(message, allocate);
  return bytes;
}
const messageStart = (body: Uint8Array): number => 3 + getU16(body, 1);
const noteAt = remembering(fromJson<MessageNote>);
export const noteOf = (body: Uint8Array): MessageNote => noteAt(body, 3, messageStart(body));
/** @returns undefined for an entry without a message. */
export const messageOf = (body: Uint8Array): Uint8Array | undefined =>
  body[0] === kinds.message ? body.subarray(messageStart(body)) : undefined;

/**
 * From format 4, a change that has a `ResizeHazard` is rejected as stale, unless it is forced. With `ifAbsent`, any
 * change is.
 */
export type TopicUpdate = Topic & { readonly isForced?: true; readonly ifAbsent?: true };
export const topicEntry = (topic: TopicUpdate): Uint8Array => entry(kinds.topic, toJson(topic));
export const deleteTopicEntry = (topic: string): Uint8Array => entry(kinds.deleteTopic, toJson(topic));
export const offsetsEntry = (offsets: readonly OffsetCommit[]): Uint8Array =>
  entry(kinds.offsets, toJson(offsets));
export const groupsEntry = (update: GroupUpdate): Uint8Array => entry(kinds.groups, toJson(update));
export const deleteGroupEntry = (group: GroupDeletion): Uint8Array => entry(kinds.deleteGroup, toJson(group));
export const resetEntry = (reset: OffsetReset): Uint8Array => entry(kinds.reset, toJson(reset));
/** Delivers messages to a pop consumer. */
export const takeEntry = (take: Take): Uint8Array => entry(kinds.take, toJson(take));
export const takenOf = (outcome: Uint8Array): readonly Delivery[] => fromJson<Delivery[]>(outcome);
export const adoptionEntry = (adoption: Adoption): Uint8Array => entry(kinds.adoption, toJson(adoption));
/** From format 4. The outcome has a byte for each receipt, as that of `receiptEntry`. */
export const acknowledgementsEntry = (receipts: readonly Receipt[]): Uint8Array =>
  entry(kinds.acknowledgements, toJson(receipts));
/** The outcome is 1 if the receipt was valid. */
export const receiptEntry = (receipt: ReceiptChange): Uint8Array => entry(kinds.receipt, toJson(receipt));
/** From format 5. The outcome is 1 if the message was still a dead letter. */
export const discardEntry = (letter: ResolvedLetter): Uint8Array => entry(kinds.discard, toJson(letter));
/** From format 5. */
export const peersEntry = (changes: readonly PeerChange[]): Uint8Array => entry(kinds.peers, toJson(changes));
/** From format 5. */
export const startEntry = (start: GroupStart): Uint8Array => entry(kinds.start, toJson(start));
/** Switches the group to format 3, from either earlier format. */
const upgradeToThreeEntry: Uint8Array = entry(kinds.upgradeToThree, noOutcome);
/** Switches the group to format 4, from any earlier format. */
export const upgradeToFourEntry: Uint8Array = entry(kinds.upgradeToFour, noOutcome);
/** Switches the group to format 5, from any earlier format. */
export const upgradeToFiveEntry: Uint8Array = entry(kinds.upgradeToFive, noOutcome);

/** The first entries of a restored group. A snapshot in format 1 could not hold the gaps in its offsets. */
export const restoreEntries = (atMs: number): readonly Uint8Array[] => [
  upgradeToThreeEntry,
  entry(kinds.restore, toJson(atMs)),
];

/** One step of an expiry in format 2, in which only the leader can find each queue's new start. */
export interface Trim {
  readonly before: number;
  readonly queues: readonly QueueStart[];
  /**
   * From format 5: the entries before `before` are still in the log, and a queue is trimmed only if no group loses a
   * message by that.
   */
  readonly keepsUnfinished?: true;
  /** Marks the last step: the number of delayed messages that expire without having been released. */
  readonly lost?: number;
}
export const trimEntry = (trim: Trim): Uint8Array => entry(kinds.trim, toJson(trim));

/** Gives a delayed message a later due time. Without one, the message has expired and is dropped. */
export interface Postponement {
  readonly message: number;
  readonly sweep: Sweep;
  readonly due?: number;
}
export const postponeEntry = (postponement: Postponement): Uint8Array =>
  entry(kinds.postpone, toJson(postponement));

/** In format 4. */
export const locksEntry = (change: LockChange): Uint8Array => entry(kinds.locks, toJson(change));

export const abortEntry = (abort: Abort): Uint8Array => entry(kinds.abort, toJson(abort));
export const checksEntry = (checks: Checks): Uint8Array => entry(kinds.checks, toJson(checks));

/** The outcomes of a message entry other than an offset. */
export const refusals: { readonly [name in "noTopic" | "stale" | "misplaced"]: Uint8Array } = {
  noTopic: new Uint8Array([1]),
  stale: new Uint8Array([2]),
  /** The topic's queues have changed since the leader chose one. The entry has no effect. */
  misplaced: new Uint8Array([3]),
};
export const isRefusal = (outcome: Uint8Array | undefined, refusal: Uint8Array): boolean =>
  outcome?.length === 1 && outcome[0] === refusal[0];
/** @returns the message's queue offset as clients see it, or why it was rejected. */
export const queueOffsetOf = (outcome: Uint8Array | undefined): number | "no-topic" | "stale" =>
  outcome?.length === 8 ? getU64(outcome, 0) : outcome?.[0] === 1 ? "no-topic" : "stale";
