import { propertiesBytesMax } from "../limits.ts";
import { propertyNames } from "./codes.ts";
import {
  decodeMessage,
  encodeMessage,
  joinProperties,
  propertiesBytesOf,
  propertiesOf,
  withOffsets,
} from "./message.ts";
import { bytesOf } from "./shapes.ts";

/** Marks a message that is delivered without some of its properties. Its value is their number. */
export const omittedProperty = "PROPERTIES_OMITTED";
const markBytes = omittedProperty.length + 8;
const systemPropertyNames: ReadonlySet<string> = new Set(Object.values(propertyNames));

/**
 * Encodes a message so that remoting clients can read it. A Java consumer that meets properties above the
 * limit drops the rest of its pull. Earlier versions stored such messages, and a retry adds properties to a
 * message at the limit. They are delivered without their longest properties; the stored message is unchanged.
 */
export function readable(message: Uint8Array, queueOffset: number, commitLogOffset: number): Uint8Array {
  if (propertiesBytesOf(message) <= propertiesBytesMax)
    return withOffsets(message, queueOffset, commitLogOffset);
  const stored = decodeMessage(message);
  const sized = [...propertiesOf(stored.properties)].map(([name, value]) => ({
    property: [name, value] as const,
    bytes: bytesOf(name) + bytesOf(value) + 2,
    rank: systemPropertyNames.has(name) ? 0 : 1,
  }));
  // System properties first, then the shortest.
  sized.sort((a, b) => a.rank - b.rank || a.bytes - b.bytes);
  const kept: (readonly [string, string])[] = [];
  let left = propertiesBytesMax - markBytes;
  for (const { property, bytes } of sized) {
    if (bytes > left) continue;
    left -= bytes;
    kept.push(property);
  }
  const properties = joinProperties([...kept, [omittedProperty, String(sized.length - kept.length)]]);
  return withOffsets(encodeMessage({ ...stored, properties }), queueOffset, commitLogOffset);
}
