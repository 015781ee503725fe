import { LogError } from "../../../../core/base/errors.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

/** Reads overlap, so the client is never idle, and it often abandons one that is in flight. */
const timeout: Micros = 40 * millisecond;
const busyEvery: Micros = 4 * millisecond;
const idleEvery: Micros = 100 * millisecond;
const answeredWithin: Micros = 3 * second;

/** Reads with a very short timeout, and faster while they fail. Without faults, some must be answered. */
export function readImpatiently(world: ServiceWorld, client: Client, nodes: readonly string[]): () => void {
  let answeredAt: Micros = 0;
  let isStopped = false;
  const read = (): void => {
    if (isStopped) return;
    const now = world.now();
    if (now - Math.max(answeredAt, world.undisturbedSince(nodes)) > answeredWithin)
      return world.fail({
        checker: "progress-during-faults",
        kind: "liveness",
        message: `no read was answered for ${answeredWithin / second} s although all nodes were healthy`,
        explanation: `The last response arrived at ${answeredAt} us.`,
      });
    client.get(0, { timeout, target: "leader" }, (error) => {
      if (!(error instanceof LogError) || error.code !== "timeout") answeredAt = world.now();
    });
    world.at(now + (now - answeredAt > idleEvery ? busyEvery : idleEvery), read);
  };
  read();
  return () => {
    isStopped = true;
  };
}
