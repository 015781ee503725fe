import { frameTypes } from "../../../../../core/node/peers/peer-frame.ts";
import { messageKinds } from "../../../../../core/raft/codec.ts";

function byNumber(numbers: Readonly<Record<string, number>>): ReadonlyMap<number | undefined, string> {
  return new Map(Object.entries(numbers).map(([name, number]) => [number, name]));
}

const frameNames = byNumber(frameTypes);
const messageNames = byNumber(messageKinds);
/** The version, the type and the length of the group's name. */
const headerBytes = 4;

/** The type of a frame between nodes, without decoding it. A custom service may send anything. */
export function peerFrameName(frame: Uint8Array): string {
  const type = frameNames.get(frame[1]);
  return (
    (type === "raft" ? messageNames.get(frame[headerBytes + (frame[headerBytes - 1] ?? 0)]) : type) ?? "frame"
  );
}
