import { getU16 } from "../../../../core/base/bytes.ts";
import type {
  GroupStart,
  MessageNote,
  OffsetCommit,
  Postponement,
  ReceiptChange,
  ResolvedLetter,
  Topic,
  TopicUpdate,
  Trim,
} from "../../../../core/broker/state/entries.ts";
import type { GroupDeletion, GroupUpdate, OffsetReset } from "../../../../core/broker/state/group-state.ts";
import type { LockChange } from "../../../../core/broker/state/lock-table.ts";
import type { Adoption, Take } from "../../../../core/broker/state/takes.ts";
import type { Abort, Checks } from "../../../../core/broker/state/transaction-table.ts";
import { entryKinds } from "./codes.ts";
import { type Fields, parse } from "./frames.ts";
import { hash, type Message, readMessage } from "./messages.ts";

/** An entry of a broker group's log. */
export type Command =
  | { readonly kind: "barrier" }
  | { readonly kind: "message"; readonly note: MessageNote; readonly message: Message }
  | { readonly kind: "topic"; readonly topic: TopicUpdate }
  | { readonly kind: "offsets"; readonly offsets: readonly OffsetCommit[] }
  | { readonly kind: "groups"; readonly update: GroupUpdate }
  | { readonly kind: "deleteGroup"; readonly group: GroupDeletion }
  | { readonly kind: "reset"; readonly reset: OffsetReset }
  | { readonly kind: "take"; readonly take: Take }
  | { readonly kind: "receipt"; readonly receipt: ReceiptChange }
  | { readonly kind: "acknowledgements"; readonly receipts: readonly ReceiptChange[] }
  | { readonly kind: "peers" }
  | { readonly kind: "discard"; readonly letter: ResolvedLetter }
  | { readonly kind: "start"; readonly start: GroupStart }
  | { readonly kind: "adoption"; readonly adoption: Adoption }
  | ({ readonly kind: "abort" } & Abort)
  | ({ readonly kind: "checks" } & Checks)
  | ({ readonly kind: "locks" } & LockChange)
  | { readonly kind: "deleteTopic"; readonly name: string }
  | { readonly kind: "upgrade"; readonly format: 3 | 4 | 5 }
  | { readonly kind: "trim"; readonly trim: Trim }
  | { readonly kind: "postpone"; readonly postponement: Postponement };

export function readCommand(body: Uint8Array): Command {
  const content = body.subarray(1);
  switch (body[0]) {
    case entryKinds.message: {
      const start = 3 + getU16(body, 1);
      return {
        kind: "message",
        note: parse(body.subarray(3, start)),
        message: readMessage(body.slice(start)),
      };
    }
    case entryKinds.topic:
      return { kind: "topic", topic: parse(content) };
    case entryKinds.offsets:
      return { kind: "offsets", offsets: parse(content) };
    case entryKinds.take:
      return { kind: "take", take: parse(content) };
    case entryKinds.receipt: {
      // The checker `queue-repair` observes errors at the clients.
      const { failure: _, ...receipt } = parse<ReceiptChange>(content);
      return { kind: "receipt", receipt };
    }
    case entryKinds.discard:
      return { kind: "discard", letter: parse(content) };
    case entryKinds.peers:
      return { kind: "peers" };
    case entryKinds.start:
      return { kind: "start", start: parse(content) };
    case entryKinds.deleteTopic:
      return { kind: "deleteTopic", name: parse(content) };
    case entryKinds.upgradeToThree:
      return { kind: "upgrade", format: 3 };
    case entryKinds.upgradeToFour:
      return { kind: "upgrade", format: 4 };
    case entryKinds.upgradeToFive:
      return { kind: "upgrade", format: 5 };
    case entryKinds.acknowledgements:
      return { kind: "acknowledgements", receipts: parse(content) };
    case entryKinds.adoption:
      return { kind: "adoption", adoption: parse(content) };
    case entryKinds.trim:
      return { kind: "trim", trim: parse(content) };
    case entryKinds.postpone:
      return { kind: "postpone", postponement: parse(content) };
    case entryKinds.groups:
      return { kind: "groups", update: parse(content) };
    case entryKinds.deleteGroup:
      return { kind: "deleteGroup", group: parse(content) };
    case entryKinds.reset:
      return { kind: "reset", reset: parse(content) };
    case entryKinds.abort:
      return { kind: "abort", ...parse<Abort>(content) };
    case entryKinds.checks:
      return { kind: "checks", ...parse<Checks>(content) };
    case entryKinds.locks:
      return { kind: "locks", ...parse<LockChange>(content) };
    default:
      return { kind: "barrier" };
  }
}

/** The entry that stores a message. */
export function messageCommand(message: Message, note: MessageNote): Command & { readonly kind: "message" } {
  const [tag, order] = [hash(message.properties["TAGS"]), hash(message.properties["__SHARDINGKEY"])];
  return {
    kind: "message",
    note: { ...(tag !== 0 && { tag }), ...(order !== 0 && { order }), ...note },
    message: { ...message, queueOffset: 0, commitLogOffset: 0 },
  };
}

export const plainTopic = (name: string, queues: number): Topic => ({
  name,
  readQueues: queues,
  writeQueues: queues,
  permission: 6,
});

/** The optional parts of a topic after an update. The workload changes only the attribute `message.type`. */
export function topicExtras(
  known: Topic | undefined,
  { order, attributes = "" }: Fields,
): Pick<Topic, "order" | "attributes"> {
  const type = attributes === "" ? known?.attributes?.["message.type"] : attributes.split("=")[1];
  return {
    ...((order ?? String(known?.order)) === "true" && { order: true }),
    ...(type !== undefined && { attributes: { "message.type": type } }),
  };
}
