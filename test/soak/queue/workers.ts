import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Process } from "#harness/servers/process";
import type { Processes } from "#harness/servers/processes";

/** Shorter than the 30 s after which `close` gives up, and than any long poll. */
export const exitMsMax = 10_000;

/** The worker processes, and the journal of their handlers. */
export class Workers<Event> {
  private readonly children: readonly Process[];
  private readonly journal: number;
  private readonly chunk = Buffer.alloc(2 ** 20);
  private partialLine = "";

  constructor(processes: Processes, program: URL, servers: string, count: number) {
    const file = processes.path("journal");
    this.journal = fs.openSync(file, "a+");
    processes.onStop(() => fs.closeSync(this.journal));
    this.children = Array.from({ length: count }, (_, at) =>
      processes.spawn(`worker-${at}`, [process.execPath, fileURLToPath(program), servers, file], {
        channel: "stdout",
      }),
    );
  }

  async ready(): Promise<void> {
    await Promise.all(this.children.map((child) => child.nextLine()));
  }

  /** The events since the last call. */
  *newEvents(): Generator<Event> {
    for (;;) {
      const bytes = fs.readSync(this.journal, this.chunk);
      if (bytes === 0) return;
      const lines = (this.partialLine + this.chunk.toString("latin1", 0, bytes)).split("\n");
      this.partialLine = lines.pop() ?? "";
      // SIGKILL can truncate a write at a page boundary. The next event then continues its line.
      for (const line of lines) yield JSON.parse(line.slice(line.lastIndexOf("{")));
    }
  }

  /** @throws if the worker had already exited. */
  async killAndRestart(turn: number): Promise<void> {
    const child = this.children[turn % this.children.length] as Process;
    if (!child.isRunning) throw child.exitError();
    await child.kill();
    child.executeAgain();
    await child.nextLine();
  }

  /** Makes each close its client. @returns the time until each has exited with 0, or undefined if it has not. */
  close(): Promise<(number | undefined)[]> {
    const begun = performance.now();
    return Promise.all(
      this.children.map(async (child) => {
        if (!child.isRunning) throw child.exitError();
        const code = await Promise.race([child.stop(), pause(exitMsMax, undefined, { ref: false })]);
        return code === 0 ? Math.round(performance.now() - begun) : undefined;
      }),
    );
  }
}
