import { LinkedQueue } from "../base/linked-queue.ts";
import { kibibyte, type Micros, second } from "../base/units.ts";
import { DelayWindow } from "../io/delay-window.ts";
import type { Route, Write } from "./proxy-route.ts";

/** What a stream may send in its turn while others wait. */
const turnBytes = 8 * kibibyte;
/** A stream whose records get no response for this long is stalled, for example by a takeover or a failed bookie. */
const stallTime: Micros = second;

/**
 * The records that a client may have in flight to one proxy. Its streams take turns. A stalled stream sends nothing
 * more, and its records leave their room to the others.
 */
export class LinkWindow {
  readonly delays: DelayWindow = new DelayWindow();
  /** The routes that wait for a turn. One whose `awaitedWindow` has changed since is skipped. */
  private readonly ready = new LinkedQueue<Route>();
  /** The sum of `sentBytes` over the stalled routes. */
  private stalledBytes = 0;

  private get hasRoom(): boolean {
    const { delays, stalledBytes } = this;
    return delays.hasRoom || (stalledBytes > 0 && delays.inFlightBytes - stalledBytes < delays.windowBytes);
  }

  /** @param sentInTurn the bytes that the route has sent in its turn; undefined if it has not been given one. */
  allows(sentInTurn: number | undefined): boolean {
    return this.hasRoom && (this.ready.size === 0 || (sentInTurn !== undefined && sentInTurn < turnBytes));
  }

  awaitTurn(route: Route): void {
    route.awaitedWindow = this;
    this.ready.push(route);
  }

  /** @returns the route whose turn it is; undefined if there is no room, or none waits. */
  nextTurn(): Route | undefined {
    while (this.ready.size > 0 && this.hasRoom) {
      const route = this.ready.shift() as Route;
      if (route.awaitedWindow !== this) continue;
      route.awaitedWindow = undefined;
      return route;
    }
    return undefined;
  }

  /** At most how many bytes are sent before a record that the route adds now. */
  bytesAheadOf(route: Route): number {
    return route.waitingBytes * this.ready.size;
  }

  sent(write: Write, now: Micros): void {
    const { route } = write;
    if (route.sent === 0) route.progressAt = now;
    write.ticket = this.delays.sent(write.bytes, now);
    route.sent += 1;
    route.sentBytes += write.bytes;
  }

  /** @param isStored false if the record was rejected, or its connection is lost. */
  ended(write: Write, isStored: boolean, now: Micros): void {
    const { route, ticket } = write;
    if (route.isStalled) this.stalledBytes -= route.sentBytes;
    route.isStalled = false;
    route.progressAt = now;
    route.sent -= 1;
    route.sentBytes -= write.bytes;
    if (ticket === undefined) return;
    if (isStored) this.delays.completed(ticket, now);
    else this.delays.abandoned(ticket);
  }

  /** Call regularly for each route with records in flight. */
  checkProgress(route: Route, now: Micros): void {
    if (route.isStalled || now - route.progressAt < stallTime) return;
    route.isStalled = true;
    this.stalledBytes += route.sentBytes;
  }
}
