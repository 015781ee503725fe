import type { Disk } from "../io/disk.ts";
import type { Network } from "../io/network.ts";
import type { TaskPorts } from "../io/periodic-task.ts";
import type { Random } from "../io/random.ts";
import type { Trace } from "../io/trace.ts";

/** A node's only dependencies on its environment, supplied by production or the simulator. */
export interface NodePorts extends TaskPorts {
  readonly disk: Disk;
  readonly network: Network;
  readonly random: Random;
  readonly trace: Trace;
  /** The free space of the disk, as recently measured. It is cheap enough to be called for every append. */
  readonly freeBytes?: () => number;
  /** Receives an exception that failed one request of a client. Without it the exception is thrown again. */
  readonly contained?: (error: unknown, where: string) => void;
}
