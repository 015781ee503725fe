import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Connection, Network } from "../../../../core/io/network.ts";
import type { ClientHost } from "../../../engine/scenario.ts";

const intervalMin = 2 * second;
const intervalMax = 8 * second;
/** Long enough for nodes to take snapshots and to restart from them. */
const dropMin = 300 * millisecond;
const dropMax = 6 * second;

/**
 * A client network that repeatedly drops responses for a few seconds while requests still arrive. The
 * commands are applied and the client retries them, possibly on a node that knows them only from a snapshot.
 * @param ended once it returns true, nothing more is dropped.
 */
export function droppingResponses({ clock, network, random }: ClientHost, ended: () => boolean): Network {
  let dropUntil: Micros = 0;
  const turn = (n: number): void => {
    const draw = (what: string, low: number, high: number): number =>
      low + (random.draw(`deaf.${what}`, n) % (high - low));
    clock.at(clock.monotonic() + draw("after", intervalMin, intervalMax), () => {
      if (ended()) return;
      dropUntil = clock.monotonic() + draw("for", dropMin, dropMax);
      clock.at(dropUntil, () => turn(n + 1));
    });
  };
  turn(0);
  return {
    listen: (...args) => network.listen(...args),
    connect: (address, service, events) => {
      let state: "up" | "deaf" | "over" = "up";
      const connection: Connection = network.connect(address, service, {
        ...events,
        opened: () => events.opened(),
        drained: () => events.drained(),
        frame: (frame) => {
          if (state === "up" && (ended() || clock.monotonic() >= dropUntil)) return events.frame(frame);
          if (state !== "up") return;
          // Frames arrive in order, so dropping one must break the connection.
          state = "deaf";
          clock.at(dropUntil, () => {
            if (state !== "deaf") return;
            state = "over";
            connection.close();
            events.closed("reset");
          });
        },
        closed: (reason) => {
          if (state !== "over") events.closed(reason);
          state = "over";
        },
      });
      return {
        send: (frame, rest) => state !== "over" && connection.send(frame, rest),
        queuedBytes: () => connection.queuedBytes(),
        close: () => {
          if (state !== "over") connection.close();
          state = "over";
        },
      };
    },
  };
}
