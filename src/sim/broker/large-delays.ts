import type { Task } from "../../core/base/task.ts";
import { kibibyte, millisecond } from "../../core/base/units.ts";
import { defaultTopic, requests, responseCodes } from "../../core/broker/codes.ts";
import type { BrokerClient } from "./client.ts";

/** Together they exceed what a simulated leader accepts in one append. */
const count = 7;
const bodyBytes = 28 * kibibyte;
const delayMs = 3_000;

/**
 * Schedules large messages for the same moment, on a separate topic. If they block the release of delayed
 * messages, the delayed messages of the other producers never arrive.
 */
export function* sendLargeDelays(client: BrokerClient): Task<void> {
  const due = Math.floor(client.host.clock.wall() / millisecond) + delayMs;
  const fields = { b: "large", c: defaultTopic, d: "1", e: "0", i: `TIMER_DELIVER_MS\u0001${due}` };
  for (let sent = 0; sent < count; sent++)
    if (
      (yield* client.send(requests.sendMessageV2, fields, new Uint8Array(bodyBytes))).code !==
      responseCodes.success
    )
      return;
  return yield* client.pause(30_000 * millisecond);
}
