import { type NodeId, nodeId } from "../base/brand.ts";
import { ByteReader, type ByteWriter, getU32 } from "../base/bytes.ts";
import { bodyOf, type Entry } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Address } from "../io/network.ts";

/** The maximum number of members in a group. */
export const membersMax = 16;

/** A member of a group, as recorded in its log. */
export interface Member {
  readonly node: NodeId;
  readonly address: Address;
  /** The id of the voter's directory, 16 hex digits; "" for a learner. */
  readonly directory: string;
}

/** A configuration: the group's members from `index` on. */
export interface MembersAt {
  readonly index: number;
  /** Sorted by node. */
  readonly members: readonly Member[];
}

/**
 * A membership change requested by an operator. A new node starts as a learner and is promoted once it has
 * caught up.
 */
export type MembersChange =
  /** Adding an existing member changes its address. */
  | { readonly kind: "add"; readonly node: NodeId; readonly address: Address }
  | { readonly kind: "remove"; readonly node: NodeId };

/** "qlg1": the prefix of a configuration entry's body. */
export const changeMagic = 0x716c6731;
/** The tag that follows the prefix in a membership entry. */
export const membersTag = 4;
const addressBytesMax = 256;
const directoryBytesMax = 16;

export function writeMembers(w: ByteWriter, members: readonly Member[]): void {
  w.u16(members.length);
  for (const { node, address, directory } of members) w.ascii(node).ascii(address).ascii(directory);
}

/** @throws LogError malformed-frame if the bytes are not a member list. */
export function readMembers(r: ByteReader): Member[] {
  const count = r.u16();
  if (count > membersMax) throw new LogError("malformed-frame", `a group of ${count} members`);
  const members: Member[] = [];
  for (let left = count; left > 0; left--) {
    members.push({
      node: memberId(r.ascii(64)),
      address: r.ascii(addressBytesMax),
      directory: r.ascii(directoryBytesMax),
    });
  }
  return members;
}

function memberId(name: string): NodeId {
  try {
    return nodeId(name);
  } catch (cause) {
    throw new LogError("malformed-frame", "a member has an invalid node id", { cause });
  }
}

/** The members that an entry sets; undefined if it is not a membership entry. */
export function membersOf(entry: Entry): readonly Member[] | undefined {
  return entry.kind === "configuration" ? membersIn(bodyOf(entry)) : undefined;
}

export function membersIn(body: Uint8Array): readonly Member[] | undefined {
  if (body.length < 5 || getU32(body, 0) !== changeMagic || body[4] !== membersTag) return undefined;
  try {
    return readMembers(new ByteReader(body, 5));
  } catch (error) {
    // Every node has the same malformed entry, and every node ignores it.
    if (error instanceof LogError) return undefined;
    throw error;
  }
}
