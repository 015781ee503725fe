import type { NodePorts } from "../../../core/node/ports.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { Turns } from "../../platform/process/turn.ts";
import { TcpNetwork } from "./network.ts";

/**
 * The real ports, on which a service runs the same code as in simulation. Connections are plaintext.
 * @param directory the root of the disk port. It must exist.
 */
export function hostPorts(directory: string): NodePorts {
  const turns = new Turns();
  return {
    clock: new SystemClock(turns),
    disk: new FileDisk(directory, turns),
    network: new TcpNetwork({ turns }),
    random: new HostRandom(),
    trace: { detailed: false, emit: () => undefined },
  };
}
