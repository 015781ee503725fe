import type { Hold } from "./steps.ts";

/** Keeps the messages of one direction of a connection in order while some of them are held. */
export class SendQueue {
  private readonly waiting: { send: (() => void) | undefined }[] = [];
  private readonly onLost: () => void;

  /** @param onLost must break the connection: no later message is sent. */
  constructor(onLost: () => void) {
    this.onLost = onLost;
  }

  add(hold: Hold | undefined, send: () => void): void {
    const { waiting } = this;
    if (hold === undefined) return waiting.length === 0 ? send() : void waiting.push({ send });
    const held: (typeof waiting)[number] = { send: undefined };
    waiting.push(held);
    hold.resume = (isLost) => {
      if (isLost) return this.onLost();
      held.send = send;
      while (waiting[0]?.send !== undefined) waiting.shift()?.send?.();
    };
  }
}
