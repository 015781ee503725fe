import type { NodeId } from "#core/base/brand";
import { type Micros, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import type { FaultControls } from "#sim/faults/fault-controls";
import { streamTakeovers } from "#sim/models/stream/takeovers";

/** One fault at a time, from mild to severe: either proxies fail, or one client loses them. Then all bookies fail. */
function singleFaults(world: FaultControls): void {
  const kind = "single-fault";
  const machines = (role: string): NodeId[] => world.machines.filter((node) => node.startsWith(role));
  const [proxies, client] = [machines("proxy"), machines("writer").slice(0, 1)];
  /** @param act receives each proxy in turn, so that faults follow the streams. */
  const at = (seconds: number, act: (proxy: NodeId, value: number) => void): void => {
    const proxy = proxies[turn++ % proxies.length] as NodeId;
    const value = world.draw(kind, seconds);
    world.after(seconds * second, () => {
      if (world.now() >= world.duration) return;
      if (world.decide({ kind, key: `${kind}#${seconds}` }, () => proxy) !== undefined) act(proxy, value);
    });
  };
  let turn = world.draw(kind, 0);
  const reachOnly = (span: Micros) => (proxy: NodeId) => {
    const others = proxies.filter((other) => other !== proxy);
    for (const cut of [world.cut(client, others), world.cut(others, client)])
      world.after(span, () => cut.heal());
  };
  // A client that is cut off from the start knows no owners, and may have to try every proxy.
  if (world.seed % 4 === 2) at(0, reachOnly(22 * second));
  else if (world.seed % 4 === 0) {
    at(3, reachOnly(11 * second));
    at(15, reachOnly(7 * second));
  } else {
    // The second proxy may have the streams of the first too.
    for (const seconds of [3, 5]) at(seconds, (proxy) => world.shutDown(proxy, second));
    for (const seconds of [7, 12])
      at(seconds, (proxy, value) =>
        world.crash(proxy, {
          how: "kill",
          afterTurns: value % 20,
          downFor: value % 3 === 0 ? millisecond : 2_500 * millisecond,
        }),
      );
    at(17, (proxy, value) => {
      if (value % 3 === 0) return world.crash(proxy, { how: "power", downFor: 6 * second });
      world.pause(proxy);
      world.after(6 * second, () => world.resume(proxy));
    });
  }
  at(25, () => {
    for (const bookie of machines("bookie")) world.crash(bookie, { how: "kill", downFor: 12 * second });
  });
}

/** Streams change their owner without waiting for a session, and their clients see no error. */
export const streamTakeover: Scenario = {
  name: "stream-takeover",
  summary: "after a single fault, appends succeed within their bound",
  nodes: [],
  roles: { bookie: 3, proxy: [3, 4], writer: 2, metadata: [0, 0, 0, 3] },
  clientRoles: ["writer"],
  createService: streamTakeovers,
  duration: 38 * second,
  // A recoverable run loses messages around its last appends.
  budget: "unrestricted",
  workload: noWorkload,
  disturbances: { metadataLag: { oneIn: 2 } },
  faults: {
    "network.latencyMax": [200, 2 * millisecond],
    "disk.syncMax": [1 * millisecond, 5 * millisecond],
    "clock.driftMax": [0, 10_000],
  },
  nemesis: singleFaults,
};
