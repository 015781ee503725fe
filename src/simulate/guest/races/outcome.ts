/** What a run of a pair has done. */
import type { RowChanges } from "./data.ts";
import type { Trace } from "./points.ts";
import type { Answer } from "./service.ts";
import type { BySide, Side, Step } from "./steps.ts";
import type { RedisStore } from "./stores/redis.ts";
import type { Row } from "./stores/store.ts";

export interface Outcome {
  /** Background work counts as a success without a body. */
  readonly answers: BySide<Pick<Answer, "status" | "body">>;
  readonly changes: RowChanges;
  /** A row for the response to each probe. */
  readonly probed: readonly Row[];
  readonly exits: readonly string[];
  readonly steps: readonly Step[];
}

export interface SerialRun extends Outcome {
  readonly first: Side;
  /** What the first side changed. */
  readonly alone: RowChanges;
  readonly traces: BySide<Trace>;
}

export interface Trial extends Outcome {
  /** False if the side did not reach the point. */
  readonly wasInterrupted: boolean;
  /** What the other side did meanwhile. A lock of the database does not count as a delay. */
  readonly other?: "delayed" | "responded" | "worked";
  /** Whether both sides ran at once, so that the owners of their steps had to be guessed. */
  readonly isGuessed: boolean;
  /** The Redis keys with a time to live that it had written by then. */
  readonly expiries: ReturnType<RedisStore["newExpiries"]>;
}
