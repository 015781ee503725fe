import type { Micros } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { Recorder } from "./recorder.ts";

/**
 * Tails a group's log from the first index for the whole run, and makes no other calls. If its node fails,
 * only the tail's own failover can move it to another.
 */
export class Watcher {
  private readonly host: ClientHost;
  private readonly client: Client;
  private readonly recorder: Recorder;
  private readonly now: () => Micros;

  constructor(host: ClientHost, client: Client, recorder: Recorder, now: () => Micros) {
    this.host = host;
    this.client = client;
    this.recorder = recorder;
    this.now = now;
  }

  start(): void {
    this.follow(this.recorder.newWatch(this.host.client), "first");
  }

  private follow(tail: number, first: number | "first"): void {
    const { client } = this.host;
    const target = this.host.random.draw("watcher", 0) % 2 === 0 ? "any" : "follower";
    let from = first === "first" ? 0 : first;
    this.client.tail(
      first,
      { target },
      {
        entries: (entries, next) => {
          this.recorder.tailed(
            { client, tail, now: this.now() },
            { from, next, fromFirst: from === 0 },
            entries,
          );
          from = next;
        },
        failed: ({ firstIndex }) => {
          // Retention overtook the tail. Any other error is reported when the tail fails to reach the end of
          // the log.
          if (firstIndex !== undefined) this.follow(this.recorder.replaceWatch(tail), firstIndex);
        },
      },
    );
  }
}
