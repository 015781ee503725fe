import type { Micros } from "../../core/base/units.ts";
import type { QueueNames } from "./queue-names.ts";
import type { Sessions } from "./sessions.ts";
import type { WriteOrder } from "./write-order.ts";

/** Everything that the clients of a run have observed, shared between them. */
export interface Observations {
  readonly order: WriteOrder;
  readonly sessions: Sessions;
  readonly queue: QueueNames;
  now(): Micros;
}
