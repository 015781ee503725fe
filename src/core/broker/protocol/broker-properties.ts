import { propertiesBytesMax } from "../limits.ts";
import type { MessagingSettings } from "../messaging-settings.ts";
import { readable } from "./long-properties.ts";
import { joinProperties, type OutgoingMessage, propertiesBytesOf } from "./message.ts";

const separator = 2;

/**
 * The properties that RocketMQ's broker adds to every message. Consumers need them to record a trace and to
 * reply. They are the same for all messages, so they are added on delivery and not stored.
 */
export class BrokerProperties {
  private readonly encoded: Uint8Array;
  /** The same after a separator. */
  private readonly separated: Uint8Array;

  constructor({ cluster, region, isTraceOn }: MessagingSettings) {
    const added = { MSG_REGION: region, TRACE_ON: String(isTraceOn), CLUSTER: cluster };
    this.separated = new TextEncoder().encode(`\u0002${joinProperties(Object.entries(added))}`);
    this.encoded = this.separated.subarray(1);
  }

  /** As `readable`, but usually without a copy. A message whose own properties leave no space does not get the broker's. */
  addTo(stored: OutgoingMessage): OutgoingMessage {
    const { message, queueOffset, commitLogOffset, reconsumed } = stored;
    const own = propertiesBytesOf(message);
    // Of two properties with the same name, clients keep the last.
    const addedProperties = own === 0 || message.at(-1) === separator ? this.encoded : this.separated;
    if (own + addedProperties.length > propertiesBytesMax)
      return { ...stored, message: readable(message, queueOffset, commitLogOffset) };
    return { message, queueOffset, commitLogOffset, addedProperties, reconsumed };
  }
}
