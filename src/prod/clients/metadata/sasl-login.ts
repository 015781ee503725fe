import { randomBytes } from "node:crypto";
import { ByteReader, ByteWriter, sameBytes } from "../../../core/base/bytes.ts";
import { LogError } from "../../../core/base/errors.ts";
import { errors, operations } from "../../../core/metadata/codes.ts";
import { type Login, nonceBytes, respondTo } from "../../../core/metadata/digest-md5.ts";
import { buffer } from "../../../core/metadata/jute.ts";
import { connectResponse, replyHeader, requestHeader } from "../../../core/metadata/records.ts";
import { framed } from "../../platform/wire/start-tls.ts";

const frameBytesMax = 8 * 1_024;

export interface LoginEvents {
  send(bytes: Uint8Array): void;
  /** @param held the connect response, and whatever followed the login. */
  done(held: Buffer): void;
  failed(why: string): void;
}

/**
 * A SASL login on a new connection. The library has none, so this holds back the server's connect response until the
 * login is complete: the library then sends no request, and restores no watch, without the user's identity.
 */
export class SaslLogin {
  private readonly login: Login;
  private readonly events: LoginEvents;
  private unread: Buffer = Buffer.alloc(0);
  private held: Buffer | undefined;
  /** The token by which the server proves that it knows the password. */
  private expected: Uint8Array | undefined;

  constructor(login: Login, events: LoginEvents) {
    this.login = login;
    this.events = events;
  }

  /** The server sends one frame for each of ours. */
  receive(chunk: Buffer): void {
    this.unread = Buffer.concat([this.unread, chunk]);
    if (this.unread.length < 4) return;
    const end = 4 + this.unread.readUInt32BE(0);
    if (end > frameBytesMax) return this.events.failed("does not speak ZooKeeper's protocol in plaintext");
    if (this.unread.length < end) return;
    const frame = this.unread.subarray(0, end);
    this.unread = this.unread.subarray(end);
    try {
      this.step(frame);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      this.events.failed("sent a malformed response to the login");
    }
  }

  private step(frame: Buffer): void {
    const { events, expected, held, login } = this;
    const r = new ByteReader(frame, 4);
    if (held === undefined) {
      this.held = frame;
      const hasExpired = connectResponse.get(r).timeOut <= 0;
      return hasExpired ? events.done(frame) : this.send(new Uint8Array(0));
    }
    if (replyHeader.get(r).err !== errors.ok)
      return events.failed(`rejected the login of ${login.user}: check the user and the password`);
    const token = buffer.get(r);
    if (token === null)
      return events.failed("has no SASL users: set its java.security.auth.login.config, or omit the login");
    if (expected !== undefined) {
      if (sameBytes(token, expected)) return events.done(Buffer.concat([held, this.unread]));
      return events.failed(`does not know the password of ${login.user}`);
    }
    const response = respondTo(token, login, randomBytes(nonceBytes));
    if (response === undefined) return events.failed("does not offer DIGEST-MD5");
    this.expected = response.expected;
    this.send(response.token);
  }

  private send(token: Uint8Array): void {
    const w = new ByteWriter();
    requestHeader.put(w, { xid: 0, type: operations.sasl });
    buffer.put(w, token);
    this.events.send(framed(w.finish()));
  }
}
