import type { Clock } from "../../core/io/clock.ts";
import type { LedgerReader } from "../../core/ledger/client/ledger-reader.ts";
import type { Ledgers } from "../../core/ledger/client/ledgers.ts";
import type { StreamPorts } from "../../core/stream/stream-ports.ts";
import type { StreamStore } from "../../core/stream/stream-store.ts";
import type { StreamModel } from "./stream-model.ts";

/** The ports of one read. They record the ledgers that it opens and the timers that it sets. */
export class OperationPorts implements StreamPorts {
  readonly clock: Clock;
  readonly store: StreamStore;
  readonly ledgers: Ledgers;
  private readonly readers: LedgerReader[] = [];
  private readonly timers = new Set<object>();

  constructor({ clock, store, ledgers }: StreamPorts) {
    this.store = store;
    this.clock = {
      ...clock,
      at: (deadline, fire) => {
        const timer = clock.at(deadline, () => {
          this.timers.delete(timer);
          fire();
        });
        this.timers.add(timer);
        const cancel = (): void => {
          this.timers.delete(timer);
          timer.cancel();
        };
        return { cancel };
      },
    };
    const open: Ledgers["open"] = (ledgerId, options, done) =>
      ledgers.open(ledgerId, options, (error, reader) => {
        if (error === undefined) this.readers.push(reader);
        done(error, reader);
      });
    this.ledgers = Object.assign(Object.create(ledgers) as Ledgers, { open });
  }

  /** The operation has succeeded, failed or been abandoned. */
  checkReleased(model: StreamModel, operation: string): void {
    const open = this.readers.find(({ isEnded }) => !isEnded);
    if (open !== undefined)
      model.fail(
        "stream-resources-are-released",
        `${operation} leaves a reader of ledger ${open.ledgerId} open`,
      );
    if (this.timers.size > 0)
      model.fail("stream-resources-are-released", `${operation} leaves a timer running`);
  }
}
