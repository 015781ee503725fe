import { offerRequestOffset } from "../../../../../core/node/snapshot/snapshot-frame.ts";
import type { SimConnection } from "../../../../world/connection.ts";
import { type DurableLog, numberInName } from "../files/durable-log.ts";
import type { Fail, MessageRule, PeerMessage } from "./peer-wire.ts";

/**
 * A node that has a suitable snapshot offers it to a peer that asks for one. A node may drop requests while it
 * reconnects, so one counts as ignored only if the frames before and after it, on the same connection, were answered.
 */
export class SnapshotIsOffered implements MessageRule {
  private readonly log: DurableLog;
  private readonly fail: Fail;
  private arriving:
    | { readonly message: PeerMessage; readonly end: SimConnection; responseOn?: SimConnection }
    | undefined;
  /** By inbound connection: where the last response went, and a request that has had none since. */
  private readonly exchanges = new WeakMap<
    SimConnection,
    { readonly responseOn: SimConnection; ignoredIndex?: number }
  >();

  constructor(log: DurableLog, fail: Fail) {
    this.log = log;
    this.fail = fail;
  }

  receiving(message: PeerMessage, _peer: string, end: SimConnection): void {
    if (message.type === "want" || message.type === "fetch") this.arriving = { message, end };
  }

  sending({ type }: PeerMessage, _peer: string, end: SimConnection): void {
    if (this.arriving !== undefined && type === "offer") this.arriving.responseOn = end;
  }

  received(): void {
    if (this.arriving === undefined) return;
    const { message, end, responseOn } = this.arriving;
    this.arriving = undefined;
    const last = this.exchanges.get(end);
    if (responseOn !== undefined) {
      if (last?.responseOn === responseOn && last.ignoredIndex !== undefined && message.type === "fetch")
        this.fail(
          `ignores a request of ${end.link.to.id}`,
          `the offer of its snapshot that covers index ${last.ignoredIndex}`,
          "it sent nothing",
        );
      this.exchanges.set(end, { responseOn });
    } else if (message.type === "fetch") this.exchanges.delete(end);
    else if (
      last !== undefined &&
      message.type === "want" &&
      message.offset === offerRequestOffset &&
      this.hasSnapshot(message.index)
    )
      last.ignoredIndex = message.index;
  }

  private hasSnapshot(index: number): boolean {
    const { durable, entries } = this.log.directory;
    return [...durable].some(
      ([name, file]) =>
        name.startsWith("snapshot-") &&
        numberInName(name) >= index &&
        entries.has(name) &&
        file.corruptPositions().length === 0,
    );
  }
}
