import * as net from "node:net";

/** A connection whose frames begin with their length. */
export function framedSocket(
  port: number,
  onFrame: (frame: Buffer) => void,
  onClose: () => void,
): net.Socket {
  let held: Buffer = Buffer.alloc(0);
  const socket = net.connect({ port, host: "127.0.0.1", noDelay: true });
  socket.on("error", () => undefined).on("close", onClose);
  return socket.on("data", (chunk: Buffer) => {
    held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
    while (held.length >= 4 && held.length >= 4 + held.readUInt32BE(0)) {
      const frame = held.subarray(4, 4 + held.readUInt32BE(0));
      held = held.subarray(4 + frame.length);
      onFrame(frame);
    }
  });
}

export function int(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

/** The parts, after their total length. */
export function sized(...parts: readonly (Uint8Array | string)[]): Buffer {
  const all = Buffer.concat(parts.map((part) => (typeof part === "string" ? Buffer.from(part) : part)));
  return Buffer.concat([int(all.length), all]);
}
