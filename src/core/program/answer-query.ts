import { LogError } from "../base/errors.ts";
import { NotYet } from "../commitlog/application.ts";
import { answerBytesMax } from "../commitlog/limits.ts";
import { whyNotStorable } from "./json-limits.ts";
import { encodeOutcome, Refusal } from "./json-outcome.ts";
import { NotJson, refuseOpaque } from "./json-value.ts";

const decoder = new TextDecoder();

export interface EncodedAnswer {
  /** The answer or the refusal, encoded like an outcome. */
  readonly answer: Uint8Array;
  /** Set if the program has answered `notYet`. */
  readonly key: string | undefined;
}

/** Passes a client's JSON to a program. @param isRaw the program answers with bytes. */
export function answerQuery(
  input: Uint8Array,
  answer: (query: unknown) => unknown,
  isRaw = false,
): EncodedAnswer | LogError {
  const why = whyNotStorable(input);
  if (why !== undefined) return new LogError("malformed-frame", `a query is invalid: ${why}`);
  let query: unknown;
  try {
    query = JSON.parse(decoder.decode(input));
  } catch (cause) {
    return new LogError("malformed-frame", "a query must be JSON", { cause });
  }
  let encoded: Uint8Array;
  let key: string | undefined;
  try {
    let ok = answer(query);
    if (ok instanceof NotYet) [key, ok] = [ok.key, ok.answerAtTimeout];
    if (ok instanceof Promise) {
      // An unhandled rejection would end the process.
      ok.catch(() => undefined);
      throw new TypeError("answerQuery must not be async");
    }
    encoded = isRaw && ok instanceof Uint8Array ? ok : encodeOutcome({ ok }, refuseOpaque);
  } catch (cause) {
    // A query changes nothing, so the node continues.
    if (!(cause instanceof Refusal)) {
      const why = cause instanceof NotJson ? cause.describe("part of the answer") : String(cause);
      return new LogError("program-failed", `the program failed on a query: ${why}`, { cause });
    }
    encoded = encodeOutcome({ refused: cause.message });
  }
  if (encoded.length <= answerBytesMax) return { answer: encoded, key };
  return new LogError(
    "entry-too-large",
    `the answer has ${encoded.length} bytes; allowed: ${answerBytesMax}`,
  );
}
