import { Worker } from "node:worker_threads";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import { writePosition } from "./status.ts";

/** What the main thread shares with the watchdog thread. */
export interface WatchdogData {
  /** Changes with every turn. */
  readonly turns: Int32Array;
  /** The CPU time that one turn may take. 0 disables the limit. */
  readonly turnMsMax: Int32Array;
  readonly parent: number;
}

/** Ends this process if a turn of a simulated process never ends, or if the parent process dies. */
export class Watchdog {
  private readonly data: WatchdogData = {
    turns: new Int32Array(new SharedArrayBuffer(4)),
    turnMsMax: new Int32Array(new SharedArrayBuffer(4)),
    parent: process.ppid,
  };
  private host = "";
  private at: Micros = 0;

  constructor() {
    const workerData = this.data;
    new Worker(new URL("./watchdog-thread.js", import.meta.url), { workerData, execArgv: [] }).unref();
  }

  /** Call it before each run, and with 0 after it. */
  limit(turnMsMax: number): void {
    this.host = "";
    writePosition(null);
    Atomics.add(this.data.turns, 0, 1);
    Atomics.store(this.data.turnMsMax, 0, turnMsMax);
  }

  onTurn(host: string, at: Micros): void {
    Atomics.add(this.data.turns, 0, 1);
    // Reports show milliseconds, so most turns need no system call.
    if (host === this.host && at - this.at < millisecond) return;
    this.host = host;
    this.at = at;
    writePosition({ host, at });
  }
}
