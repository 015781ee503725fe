import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { BookieConnection } from "#core/ledger/bookie/serve/bookie-connection";
import type { BookieRig } from "./bookie-rig.ts";

/** A connection to a bookie without a network. */
export class WireClient {
  readonly responses: Uint8Array[] = [];
  /** Exceptions that the bookie had to contain. */
  readonly contained: unknown[] = [];
  readonly server: BookieConnection;
  isClosed = false;
  /** While true, the client reads no responses. */
  isStalled = false;
  isPaused = false;
  private readonly rig: BookieRig;

  constructor(rig: BookieRig, limits = defaultBookieLimits) {
    this.rig = rig;
    const connection = {
      remote: { host: "10.0.0.9", port: 1, isLoopback: false },
      send: (frame: Uint8Array) => !this.isStalled && this.responses.push(frame) > 0,
      close: () => {
        this.isClosed = true;
      },
      report: (error: unknown) => void this.contained.push(error),
      refusal: () => undefined,
      pause: () => {
        this.isPaused = true;
      },
      resume: () => {
        this.isPaused = false;
      },
      queuedBytes: () => 0,
    };
    this.server = new BookieConnection(connection, rig.bookie, limits, () => undefined);
  }

  /** @returns the response; undefined when the connection was closed instead. */
  ask(frame: Uint8Array): Uint8Array | undefined {
    const before = this.responses.length;
    const isOver = () => this.responses.length > before || this.isClosed;
    this.server.frame(frame);
    // A long poll takes up to a minute.
    for (let seconds = 0; seconds <= 60 && !isOver(); seconds++) this.rig.pass(1_000_000);
    if (!isOver()) throw new Error("the request got neither a response nor a closed connection");
    return this.responses[before];
  }
}

export function int64(value: bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt.asUintN(64, value));
  return bytes;
}
