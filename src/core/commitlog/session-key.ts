import { ByteReader, ByteWriter, getU32, putU32 } from "../base/bytes.ts";
import { sha1 } from "../base/sha1.ts";

export const sessionSecretBytes = 32;

/** "qlsk" */
const magic = 0x71_6c_73_6b;
const bodyBytes = 4 + 8 + sessionSecretBytes;
/** Tokens start here, above every index, and end at 2^53 - 1, the largest session that clients accept. */
const firstToken = 2 ** 52;
const halfRange = 2 ** 26;
const rounds = 10;
/** Decrypting a token takes longer than admitting its append. */
const cachedTokensMax = 65_536;

/**
 * In the log, a session's id is the index of the entry that opens it, which any client can work out. Clients
 * therefore know a session only by a token: its id, encrypted with a secret of the group by a Feistel network.
 *
 * The key is the body of the entry that opens the first such session. To earlier releases that is a session entry
 * without a limit, and a token is an expired session, so a group can still be rolled back.
 */
export class SessionKey {
  /** Earlier sessions were handed out by their ids, and keep them. */
  private readonly firstSession: number;
  /** The secret, followed by space for the input of one round. */
  private readonly block = new Uint8Array(sessionSecretBytes + 4);
  private readonly sessions = new Map<number, number>();

  private constructor(firstSession: number, secret: Uint8Array) {
    this.firstSession = firstSession;
    this.block.set(secret);
  }

  static encode(firstSession: number, secret: Uint8Array): Uint8Array {
    return new ByteWriter(bodyBytes).u32(magic).u64(firstSession).raw(secret).finish();
  }

  static isKey(body: Uint8Array): boolean {
    return body.length === bodyBytes && getU32(body, 0) === magic;
  }

  /** @returns undefined for any other body. */
  static decode(body: Uint8Array | undefined): SessionKey | undefined {
    if (body === undefined || !SessionKey.isKey(body)) return undefined;
    const r = new ByteReader(body, 4);
    return new SessionKey(r.u64(), r.raw(sessionSecretBytes));
  }

  tokenOf(session: number): number {
    if (session < this.firstSession) return session;
    let [left, right] = [Math.floor(session / halfRange), session % halfRange];
    for (let round = 0; round < rounds; round++) [left, right] = [right, left ^ this.mask(round, right)];
    return firstToken + left * halfRange + right;
  }

  /** The inverse of `tokenOf`. A guessed token yields a random id. @returns undefined for an id that needs a token. */
  sessionOf(token: number): number | undefined {
    if (token < firstToken) return token < this.firstSession ? token : undefined;
    const cached = this.sessions.get(token);
    if (cached !== undefined) return cached;
    let [left, right] = [Math.floor((token - firstToken) / halfRange), token % halfRange];
    for (let round = rounds - 1; round >= 0; round--) [left, right] = [right ^ this.mask(round, left), left];
    const session = left * halfRange + right;
    if (this.sessions.size >= cachedTokensMax) this.sessions.clear();
    this.sessions.set(token, session);
    return session;
  }

  private mask(round: number, half: number): number {
    putU32(this.block, sessionSecretBytes, round * halfRange + half);
    return getU32(sha1(this.block), 0) % halfRange;
  }
}
