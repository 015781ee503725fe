import type { Clock } from "../io/clock.ts";
import { DelayWindow } from "../io/delay-window.ts";

interface Sender {
  /** Sends what it may. */
  flush(): void;
}

/** The window of one client's sends to a broker group. Its topics share a connection, so they take turns at it. */
export class SendWindow extends DelayWindow {
  private readonly clock: Clock;
  /** The senders that were refused a turn, oldest first. While there are any, there is no room, or a wake-up is scheduled. */
  private readonly waiting = new Set<Sender>();
  /** The sender that is being woken, until it has taken its turn. */
  private woken: Sender | undefined;
  private isWakeUpScheduled = false;

  constructor(clock: Clock) {
    super();
    this.clock = clock;
  }

  /** How many senders share the window at present. At least 1. */
  get contenders(): number {
    return Math.max(1, this.waiting.size);
  }

  /** Whether a sender may send one request now. If not, it is flushed when its turn comes. */
  takeTurn(sender: Sender): boolean {
    const isNext = this.waiting.size === 0 || this.woken === sender;
    if (!isNext || !this.hasRoom) this.waiting.add(sender);
    else this.woken = undefined;
    return isNext && this.hasRoom;
  }

  /** Call when a request has ended. */
  wakeSenders(): void {
    if (this.isWakeUpScheduled || this.waiting.size === 0) return;
    this.isWakeUpScheduled = true;
    this.clock.soon(() => {
      this.isWakeUpScheduled = false;
      for (const sender of this.waiting) {
        if (!this.hasRoom) break;
        this.waiting.delete(sender);
        this.woken = sender;
        sender.flush();
      }
      this.woken = undefined;
    });
  }
}
