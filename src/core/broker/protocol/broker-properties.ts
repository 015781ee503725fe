import { putU16, putU32 } from "../../base/bytes.ts";
import { propertiesBytesMax } from "../limits.ts";
import type { MessagingSettings } from "../messaging-settings.ts";
import { readable } from "./long-properties.ts";
import { joinProperties, propertiesBytesOf, withOffsets } from "./message.ts";

const separator = 2;

/**
 * The properties that RocketMQ's broker adds to every message. Consumers need them to record a trace and to
 * reply. They are the same for all messages, so they are added on delivery and not stored.
 */
export class BrokerProperties {
  private readonly encoded: Uint8Array;

  constructor({ cluster, region, isTraceOn }: MessagingSettings) {
    const added = { MSG_REGION: region, TRACE_ON: String(isTraceOn), CLUSTER: cluster };
    this.encoded = new TextEncoder().encode(`\u0002${joinProperties(Object.entries(added))}`);
  }

  /** As `readable`. A message whose own properties leave no space does not get the broker's. */
  addTo(message: Uint8Array, queueOffset: number, commitLogOffset: number): Uint8Array {
    const [size, own] = [message.length, propertiesBytesOf(message)];
    // Of two properties with the same name, clients keep the last.
    const added = own === 0 || message[size - 1] === separator ? this.encoded.subarray(1) : this.encoded;
    if (own + added.length > propertiesBytesMax) return readable(message, queueOffset, commitLogOffset);
    const longer = withOffsets(message, queueOffset, commitLogOffset, added.length);
    longer.set(added, size);
    putU32(longer, 0, longer.length);
    putU16(longer, size - own - 2, own + added.length);
    return longer;
  }
}
