import { expect } from "chai";
import * as fc from "fast-check";
import { Admission } from "#core/commitlog/admission";
import { CommitLog } from "#core/commitlog/commit-log";
import { defaultCommitLogLimits as limits } from "#core/commitlog/limits";
import { SessionKey, sessionSecretBytes } from "#core/commitlog/session-key";
import { bytes, LogBuilder, noOp } from "./log-builder.ts";

const secretOf = (byte: number) => new Uint8Array(sessionSecretBytes).fill(byte);
const keyOf = (secret: Uint8Array) => SessionKey.decode(SessionKey.encode(1, secret));

/** A leader that has restored the log's state from a snapshot. */
function leaderAfter(log: LogBuilder, secret: Uint8Array | undefined) {
  log.append(1, [noOp]);
  const [applied, restored] = [new CommitLog(limits), new CommitLog(limits)];
  applied.apply(log.entries);
  restored.restore(applied.snapshot());
  const key = SessionKey.decode(restored.configuration);
  const gate = new Admission(restored.sessions, log.lastIndex, limits, { key, newSecret: () => secret });
  const open = (): number => {
    gate.appended(log.append(1, [gate.sessionContent()]));
    return log.lastIndex;
  };
  const append = (session: number): string => {
    const result = gate.admit({ session, firstSequence: 1, bodies: [bytes("x")] });
    if (result.kind === "refused") return result.error.code;
    if (result.known.length > 0) return "duplicate";
    gate.appended(log.append(1, result.contents));
    return "appended";
  };
  return { key, open, append };
}

describe("session tokens", () => {
  it("are safe integers that only their own key turns back into the session", async () => {
    const secrets = fc.uint8Array({ minLength: sessionSecretBytes, maxLength: sessionSecretBytes });
    await fc.assert(
      fc.property(secrets, fc.integer({ min: 1, max: 2 ** 52 - 2 }), (secret, session) => {
        const token = keyOf(secret).tokenOf(session);
        expect(Number.isSafeInteger(token)).equal(true);
        expect(keyOf(secret).sessionOf(token)).equal(session);
        expect(keyOf(secret.with(0, secret[0] ^ 1)).sessionOf(token)).not.equal(session);
        expect(Math.abs(keyOf(secret).tokenOf(session + 1) - token)).above(1_000);
      }),
    );
  });

  it("are the only way into a new session, on every later leader", () => {
    const log = new LogBuilder();
    const first = leaderAfter(log, secretOf(1));
    const sessions = [first.open(), first.open()];
    expect(sessions.map(first.append)).deep.equal(["session-expired", "session-expired"]);
    const tokens = sessions.map((session) => keyOf(secretOf(1)).tokenOf(session));
    expect(first.append(tokens[0])).equal("appended");
    const next = leaderAfter(log, secretOf(2));
    next.open();
    expect(tokens.map(next.append)).deep.equal(["duplicate", "appended"]);
    for (const guess of [...sessions, tokens[0] + 1]) expect(next.append(guess)).equal("session-expired");
  });

  it("leave the sessions usable that were opened while a member did not support them", () => {
    const log = new LogBuilder();
    const earlier = leaderAfter(log, undefined).open();
    const upgraded = leaderAfter(log, secretOf(1));
    expect(upgraded.key).equal(undefined);
    const later = upgraded.open();
    expect([earlier, later].map(upgraded.append)).deep.equal(["appended", "session-expired"]);
  });
});
