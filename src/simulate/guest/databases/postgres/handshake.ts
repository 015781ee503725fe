import type { Socket } from "node:net";
import type { Guest } from "../../guest.ts";
import { FieldReader } from "./messages.ts";
import type { SessionId, Startup } from "./protocol.ts";

export interface HandshakeEvents {
  /** @param rest what the client sent after its startup message. */
  started(socket: Socket, startup: Startup, rest: Buffer): void;
  canceled(session: SessionId): void;
}

const requestCodes = { cancel: 80_877_102, tls: 80_877_103, gss: 80_877_104 };
const tlsHandshake = 0x16;
const headerBytes = 8;
const startupBytesMax = 10_000;

/** Reads what precedes a session: the negotiation of encryption, then a startup message or a cancel request. */
export function handshake(guest: Guest, socket: Socket, events: HandshakeEvents): void {
  let input = Buffer.alloc(0);
  const secure = (): void => {
    const { TLSSocket } = guest.builtin<typeof import("node:tls")>("tls");
    handshake(guest, new TLSSocket(socket, { isServer: true, ALPNProtocols: ["postgresql"] }), events);
  };
  const onData = (chunk: Buffer): void => {
    input = Buffer.concat([input, chunk]);
    if (input[0] === tlsHandshake) {
      socket.off("data", onData).pause().unshift(input);
      return secure();
    }
    if (input.length < headerBytes) return;
    const [length, code] = [input.readUInt32BE(0), input.readUInt32BE(4)];
    if (length < headerBytes || length > startupBytesMax) return void socket.destroy();
    if (input.length < length) return;
    const fields = new FieldReader(input.subarray(headerBytes, length));
    input = input.subarray(length);
    if (code === requestCodes.gss) return void socket.write("N");
    socket.off("data", onData);
    if (code === requestCodes.tls) {
      socket.write("S");
      secure();
    } else if (code === requestCodes.cancel) {
      const [session, key] = [fields.integer(4), fields.integer(4)];
      if (key === session) events.canceled(session);
      socket.end();
    } else if (code >>> 16 !== 3) socket.destroy();
    else {
      const parameters: Record<string, string> = {};
      for (let name = fields.text(); name !== ""; name = fields.text()) parameters[name] = fields.text();
      events.started(socket, { version: code, parameters }, input);
    }
  };
  socket.on("error", () => socket.destroy()).on("data", onData);
}
