import { LogError } from "../../../core/base/errors.ts";
import type { Done } from "../../../core/base/task.ts";
import {
  loadsWithin,
  type ReadBudget,
  type ReadGate,
  ReadThrottle,
} from "../../../core/node/read-throttle.ts";
import { bufferLimits } from "../../platform/wire/frame-stream.ts";
import { streamsMax } from "./grpc-options.ts";

/**
 * The limit on pending reads. It includes those of ended calls, which cannot be withdrawn while the gate is
 * closed.
 */
const readsMax = 4 * streamsMax;

export interface LogConnectionOptions {
  readonly turns: ReadBudget;
  /** The limit on a connection's unread response bytes. */
  readonly responseBytesMax: number;
  /** Response bytes that the client has not read yet. */
  unsentBytes(): number;
  /** Called once, when the connection closes. */
  closed(): void;
}

/**
 * A connection that carries calls of the `Log` service. Its reads are throttled like those of a native
 * client: no more entries are fetched until it has read its responses.
 */
export class LogConnection {
  private readonly options: LogConnectionOptions;
  private readonly throttle: ReadThrottle;
  private reads = 0;
  private open = true;

  constructor(options: LogConnectionOptions) {
    this.options = options;
    const { turns: budget, responseBytesMax } = options;
    const unsentMax = Math.min(bufferLimits.client.bufferBytesMax, responseBytesMax);
    this.throttle = new ReadThrottle({
      budget,
      loadsMax: loadsWithin(responseBytesMax),
      isWritable: () => this.open && options.unsentBytes() < unsentMax,
    });
  }

  /** The gate that its reads must pass. */
  get gate(): ReadGate {
    return this.throttle;
  }

  /** Counts a read until it completes. @throws LogError pending-full. */
  read<T>(done: Done<T>, bytesOf: (value: T) => number): Done<T> {
    if (this.reads >= readsMax)
      throw new LogError("pending-full", `this connection already has ${this.reads} pending reads`);
    this.reads += 1;
    return (error, value) => {
      this.reads -= 1;
      if (error === undefined) this.options.turns.spend(bytesOf(value));
      done(error, value);
    };
  }

  /** The client has read some data. */
  drained(): void {
    this.throttle.pump();
  }

  close(): void {
    if (!this.open) return;
    this.open = false;
    this.throttle.clear();
    this.options.closed();
  }
}
