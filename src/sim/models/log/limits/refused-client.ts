import type { GroupId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { encodePayload, payloadKeyOf } from "../workload/payload.ts";
import { observedNetwork } from "./observed-network.ts";

/** Shorter than an election, so that some appends are refused until their deadline. */
const timeout: Micros = 100 * millisecond;
const pause: Micros = 100 * millisecond;
/** Half of the time that the client reserves for the last response. */
const reserve: Micros = timeout / 20;
/** The client follows this many redirects at once, however late. */
const immediateRetriesMax = 2;

/**
 * Makes one append at a time, with a short timeout and frequent retries.
 *
 * - `valid-rejections`: an append that nodes keep refusing is not resent just before its deadline. The response could be
 *   too late, and the caller would get an unknown outcome instead of the refusal.
 * @returns a function that stops it.
 */
export function appendUntilDeadline(
  world: ServiceWorld,
  group: GroupId,
  peers: readonly MachineAddress[],
): () => void {
  const host = world.client();
  const { clock, random, name } = host;
  let current = { deadline: 0, refusals: 0, requestId: -1 };
  const network = observedNetwork(host.network, {
    sent: ({ type, requestId }) => {
      if (type !== "append") return;
      const remaining = current.deadline - clock.monotonic();
      if (current.refusals > immediateRetriesMax && remaining < reserve)
        world.fail({
          checker: "valid-rejections",
          kind: "liveness",
          message: `a client resends a refused append ${remaining} us before its deadline`,
          explanation: `Nodes have refused it ${current.refusals} times, and no other append needs the retry.`,
        });
      current.requestId = requestId;
    },
    received: (response) => {
      const isRefusal = response.type === "fault" && response.retry !== "unknown";
      if (isRefusal && response.requestId === current.requestId) current.refusals += 1;
    },
  });
  const retries = { retryDelayMin: millisecond, retryDelayMax: 5 * millisecond };
  const config = clientConfig({ group, peers, name, sessions: false, ...retries });
  const client = new Client(config, { clock, network, random });
  let isStopped = false;
  const append = (count: number): void => {
    if (isStopped) return;
    current = { deadline: clock.monotonic() + timeout, refusals: 0, requestId: -1 };
    client.append([encodePayload(payloadKeyOf(host.client, count), 0)], { timeout }, () =>
      world.at(world.now() + pause, () => append(count + 1)),
    );
  };
  append(0);
  return () => {
    isStopped = true;
  };
}
