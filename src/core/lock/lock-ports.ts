import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { Metadata } from "../io/metadata.ts";
import type { Random } from "../io/random.ts";

/** What locks need of the metadata servers. */
export interface LockMetadata extends Metadata {
  /** As the servers have granted it, which may be less than the client has requested. */
  readonly sessionTimeout: Micros;
  /** Creates an empty znode that the servers delete some time after its last child. */
  createContainer(path: string, done: Done<void>): void;
}

export interface LockPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly metadata: LockMetadata;
}
