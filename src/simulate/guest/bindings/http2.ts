import { setImmediate as realTurn } from "node:timers/promises";
import { millisecond } from "../../../core/base/units.ts";
import { type Binding, realBinding } from "../internals.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { routeHttp2 } from "../process/thread-hooks.ts";
import { copyOf } from "./parts.ts";

type OnPing = (isAcknowledged: boolean, durationMs: number, payload: Uint8Array) => void;

interface Stream {
  destroy(): void;
  rstStream(code: number): void;
}

interface Session {
  /** @returns an error code if it fails. */
  request(...args: unknown[]): Stream | number;
  destroy(code: number, isSocketClosed: boolean): void;
  ping(payload: Uint8Array | undefined, done: OnPing): boolean;
}

/** The real HTTP/2 library. See `settleHttp2` for the part of it that runs outside of turns. */
export function http2Binding(guest: GuestProcess): Binding {
  const real = realBinding<{ Http2Session: new (type: number) => Session; Http2Stream: new () => Stream }>(
    "http2",
  );

  class Http2Session extends real.Http2Session {
    /** A stream that is not destroyed outlives its session, and would keep the whole run in memory. */
    readonly #streams = new Set<Stream>();

    constructor(type: number) {
      super(type);
      guest.http2.sessions += 1;
      guest.natives.set(this, () => {
        for (const stream of this.#streams) {
          stream.destroy();
          // Its cancelled writes still call into Node's JavaScript, and resetting it then would abort.
          stream.rstStream = () => undefined;
        }
        this.destroy(0, true);
      });
    }

    track(stream: unknown): void {
      if (!(stream instanceof real.Http2Stream) || Object.hasOwn(stream, "destroy")) return;
      this.#streams.add(stream);
      stream.destroy = () => {
        if (this.#streams.delete(stream)) real.Http2Stream.prototype.destroy.call(stream);
      };
    }

    override request(...args: unknown[]): Stream | number {
      const stream = super.request(...args);
      this.track(stream);
      return stream;
    }

    override destroy(code: number, isSocketClosed: boolean): void {
      if (guest.natives.delete(this)) super.destroy(code, isSocketClosed);
    }

    /** The default payload and the duration would come from the real clock. */
    override ping(payload: Uint8Array | undefined, done: OnPing): boolean {
      const sentAt = guest.micros();
      return super.ping(payload ?? new Uint8Array(8), (isAcknowledged, _, echo) => {
        if (guest.alive)
          guest.loop.guarded(() => done(isAcknowledged, (guest.micros() - sentAt) / millisecond, echo));
      });
    }
  }

  const setCallbackFunctions = (...callbacks: ((...args: unknown[]) => void)[]): void => {
    guest.callbacks.http2 = (index, target, args) => {
      guest.http2.activity += 1;
      // The peer's streams arrive with their headers.
      if (target instanceof Http2Session) target.track(args[0]);
      const own = args.map((arg) => (Array.isArray(arg) ? guest.realm.Array.from(arg) : arg));
      if (guest.alive) guest.loop.guarded(() => callbacks[index]?.apply(target, own));
    };
    routeHttp2(callbacks.length);
  };
  return { ...copyOf("http2"), Http2Session, setCallbackFunctions };
}

/** The library defers some of its work by one turn of the real loop, and that work may defer more. */
const quietTurns = 2;

/** The library sends from the real event loop, so the simulated world must wait until it has finished. */
export async function settleHttp2(guest: GuestProcess): Promise<void> {
  for (let quiet = 0; quiet < quietTurns && guest.alive;) {
    const { activity } = guest.http2;
    await realTurn();
    guest.turn(() => undefined);
    quiet = guest.http2.activity === activity ? quiet + 1 : 0;
  }
}
