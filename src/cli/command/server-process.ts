import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { requestStop } from "../../prod/platform/process/platform.ts";
import type { ServerMessage } from "../../prod/runtime/logging/server-message.ts";

export type Started = "started" | { readonly failed: string };

/** A server that a command runs as its child, and stops before it exits. */
export class ServerProcess {
  readonly child: ChildProcess;
  /** Resolves once it serves, reports that it cannot, or exits. */
  readonly started: Promise<Started>;
  /** Resolves with `ended`, once all its output has been read. */
  readonly exited: Promise<string>;
  /** How it exited; undefined while it is running. */
  ended: string | undefined;
  code = 0;

  /** @param args the arguments for Node.js. `stdio` must include an IPC channel. */
  constructor(args: readonly string[], options: Pick<SpawnOptions, "stdio" | "env">) {
    // In its own process group, so that Ctrl-C reaches only this process, which then stops the servers in order.
    const child = spawn(process.execPath, args, { ...options, detached: true, windowsHide: true });
    this.child = child;
    this.exited = new Promise((resolve) => {
      const end = (how: string, code: number): void => {
        this.ended = how;
        this.code = code;
        resolve(how);
      };
      child.once("error", (error) => end(error.message, exitCodes.internal));
      child.once("close", (code, signal) =>
        end(
          signal === null ? `exited with code ${code}` : `was killed by ${signal}`,
          code ?? exitCodes.failed,
        ),
      );
    });
    this.started = new Promise((resolve) => {
      child.on("message", (message: ServerMessage) => {
        if (message.type === "failed") resolve({ failed: message.message });
        else if (message.type === "started" && message.waits === undefined) resolve("started");
      });
      void this.exited.then((failed) => resolve({ failed }));
    });
  }

  /** Kills it if it has not stopped in time. */
  async stop(msMax: number): Promise<void> {
    if (this.ended !== undefined) return;
    requestStop(this.child);
    const timer = setTimeout(() => this.child.kill("SIGKILL"), msMax);
    await this.exited;
    clearTimeout(timer);
  }
}
