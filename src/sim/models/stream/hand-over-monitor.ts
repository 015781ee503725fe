import type { WriteProxy } from "../../../core/stream/write-proxy.ts";
import { observe } from "../../engine/hook.ts";
import type { StreamProcess } from "./stream-process.ts";

/** `hand-over-is-paced`: a stopping proxy releases a few streams at a time, and serves the others meanwhile. */
export class HandOverMonitor {
  private readonly process: StreamProcess;
  private readonly proxy: WriteProxy;
  /** The streams that it has released since it last took them over. */
  private readonly released = new Set<string>();
  private releases = 0;

  constructor(process: StreamProcess, proxy: WriteProxy) {
    this.process = process;
    this.proxy = proxy;
    observe(proxy, "close", (call) => {
      const [owned, releases] = [proxy.streams, this.releases];
      call.ended(() => {
        const moved = proxy.streams === 0 ? owned : this.releases - releases;
        const movedMax = Math.ceil(Math.max(process.run.settings.proxy.concurrentStreamsMax, owned) / 30);
        if (moved > movedMax)
          this.fail(`releases ${moved} of its ${owned} streams at once; expected at most ${movedMax}`);
      });
    });
  }

  onTakeover(stream: string): void {
    this.released.delete(stream);
  }

  onRelease(stream: string): void {
    this.released.add(stream);
    this.releases += 1;
  }

  /** Called when it refuses a record of a stream that it has been writing, because it is stopping. */
  onRefusal(stream: string): void {
    if (this.proxy.streams > 0 && !this.released.has(stream))
      this.fail(`refuses a record of stream ${stream}, which it has not released`);
  }

  private fail(what: string): void {
    const { run, name } = this.process;
    const message = `the stopping proxy ${name} ${what}`;
    run.world.fail({ checker: "hand-over-is-paced", kind: "safety", message, explanation: "" });
  }
}
