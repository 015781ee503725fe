import { millisecond } from "../../../../core/base/units.ts";
import type { Client, TailHandle } from "../../../../core/client/client.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { Report } from "../../../engine/checker.ts";

/** @returns undefined unless the entry is a command that some node has applied. */
export type IsRefused = (index: number) => boolean | undefined;

const reopenDelay = 100 * millisecond;

/** Follows a program's log with the default tail. It must receive exactly the commands that were not refused. */
export class Projection {
  private readonly client: Client;
  private readonly clock: Clock;
  private readonly report: Report;
  private readonly isRefused: IsRefused;
  private tail: TailHandle | undefined;
  private isClosed = false;

  constructor(client: Client, clock: Clock, report: Report, isRefused: IsRefused) {
    this.client = client;
    this.clock = clock;
    this.report = report;
    this.isRefused = isRefused;
    this.open();
  }

  private open(): void {
    if (this.isClosed) return;
    let checkedTo: number | undefined;
    this.tail = this.client.tail(
      "first",
      { refused: "omitted" },
      {
        entries: (batch, next) => {
          const received = new Set(batch.map(({ index }) => index));
          for (let index = checkedTo ?? batch[0]?.index ?? next; index < next; index++)
            if (received.has(index) !== (this.isRefused(index) === false))
              this.fail(index, received.has(index));
          checkedTo = next;
        },
        // Retention has overtaken the tail.
        failed: () => void this.clock.at(this.clock.monotonic() + reopenDelay, () => this.open()),
      },
    );
  }

  private fail(index: number, isReceived: boolean): void {
    const message = `a tail ${isReceived ? "yields the refused" : "omits the applied"} command ${index}`;
    this.report.fail({ checker: "applied-commands-only", kind: "safety", message, explanation: "" });
  }

  close(): void {
    this.isClosed = true;
    this.tail?.close();
  }
}
