import type * as net from "node:net";
import type { TlsUpgrade } from "../../../core/io/wire.ts";

/**
 * The plaintext exchange before a TLS handshake. It runs on the bare socket, before the connection has a frame reader,
 * so no plaintext can be left in a buffer and later be taken for part of the TLS session.
 */

const lengthBytes = 4;
/** A longer first frame is not an upgrade request or response. */
const frameBytesMax = 1_024;
const firstFrameMsMax = 30_000;

interface FirstFrame {
  /** Undefined if it is too long. */
  readonly frame: Uint8Array | undefined;
  /** Everything that was read, and whether that includes bytes after the frame. */
  readonly seen: Buffer;
  readonly hasMore: boolean;
}

/** Calls `done` unless the socket closes first. */
function readFirstFrame(socket: net.Socket, done: (first: FirstFrame) => void): void {
  let seen: Buffer = Buffer.alloc(0);
  const abort = (): void => void socket.destroy();
  const timer = setTimeout(abort, firstFrameMsMax).unref();
  const stop = (): void => {
    clearTimeout(timer);
    socket.off("readable", read).off("end", abort).off("close", stop);
  };
  const read = (): void => {
    const more = socket.read() as Buffer | null;
    if (more === null) return;
    seen = Buffer.concat([seen, more]);
    if (seen.length < lengthBytes) return;
    const end = lengthBytes + seen.readUInt32BE(0);
    if (end <= frameBytesMax && seen.length < end) return;
    stop();
    const frame = end <= frameBytesMax ? seen.subarray(lengthBytes, end) : undefined;
    done({ frame, seen, hasMore: seen.length > end });
  };
  socket.on("readable", read).on("end", abort).on("close", stop).on("error", abort);
}

/** Adds the length prefix. */
export function framed(frame: Uint8Array): Buffer {
  const bytes = Buffer.alloc(lengthBytes + frame.length);
  bytes.writeUInt32BE(frame.length);
  bytes.set(frame, lengthBytes);
  return bytes;
}

export interface UpgradeEvents {
  /** The next bytes belong to the TLS handshake. */
  upgraded(socket: net.Socket): void;
  /** The client began with an ordinary request, which is still unread. */
  plaintext(socket: net.Socket): void;
  failed(why: string, from: string): void;
}

/** The server's side of the exchange, for the connections of one listener. */
export class UpgradeAcceptor {
  private readonly upgrade: TlsUpgrade;
  private readonly events: UpgradeEvents;
  private readonly waiting = new Set<net.Socket>();

  constructor(upgrade: TlsUpgrade, events: UpgradeEvents) {
    this.upgrade = upgrade;
    this.events = events;
  }

  accept(socket: net.Socket): void {
    const { events, waiting } = this;
    waiting.add(socket);
    socket.once("close", () => waiting.delete(socket));
    readFirstFrame(socket, ({ frame, seen, hasMore }) => {
      waiting.delete(socket);
      const response = frame && this.upgrade.accept(frame);
      if (response === undefined) {
        socket.unshift(seen);
        events.plaintext(socket);
      } else if (hasMore) {
        events.failed("it sent plaintext after its request to start TLS", socket.remoteAddress ?? "");
        socket.destroy();
      } else socket.write(framed(response), () => events.upgraded(socket));
    });
  }

  close(): void {
    for (const socket of this.waiting) socket.destroy();
  }
}

/** The client's side. Calls `done` unless the socket closes first. */
export function requestUpgrade(
  socket: net.Socket,
  upgrade: TlsUpgrade,
  done: (isAccepted: boolean) => void,
): void {
  socket.write(framed(upgrade.request()));
  readFirstFrame(socket, ({ frame, hasMore }) =>
    done(frame !== undefined && !hasMore && upgrade.isAccepted(frame)),
  );
}
