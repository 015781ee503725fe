import { onStopSignal, stopExitCodes } from "../../prod/runtime/lifecycle/stop-signals.ts";

/** Whether the user asked to stop: Ctrl-C or SIGTERM. */
export class Interrupt {
  requested = false;
  exitCode = 0;
  private readonly listeners: (() => void)[] = [];
  /** Removes the signal handlers. */
  readonly release: () => void;

  constructor() {
    this.release = onStopSignal((signal, again) => {
      // A second signal exits immediately.
      if (again) process.exit(this.exitCode);
      this.requested = true;
      this.exitCode = stopExitCodes[signal];
      for (const listener of this.listeners) listener();
    });
  }

  onRequest(listener: () => void): void {
    this.listeners.push(listener);
  }
}
