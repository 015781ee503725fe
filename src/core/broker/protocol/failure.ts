import { kibibyte } from "../../base/units.ts";
import {
  bytesOf,
  InvalidRequest,
  integer,
  list,
  optional,
  parsed,
  record,
  type Shape,
  text,
} from "./shapes.ts";

/** One error of a chain, as text. A long text is truncated, and then ends with `...`. */
export interface ErrorSummary {
  readonly name: string;
  readonly message: string;
  /** As in Node.js's `ECONNREFUSED`. */
  readonly code?: string | undefined;
  readonly stack?: string | undefined;
}

/** What a handler has thrown. */
export interface RecordedError extends ErrorSummary {
  /** Its `cause`, the cause of that, and so on, and the `errors` of an `AggregateError`. At most 8. */
  readonly causes: readonly ErrorSummary[];
}

/** Why a message has failed. Times are in milliseconds since the Unix epoch, on the leader's clock. */
export interface Failure {
  /** The last error. Undefined if there is no space for it. */
  readonly error?: RecordedError | undefined;
  readonly firstFailedAt: number;
  readonly lastFailedAt: number;
}

/** The size of an error as JSON. */
export const errorBytesMax: number = 8 * kibibyte;
export const causesMax = 8;
/** The size of a failure as JSON, without its error. */
export const failureOverheadBytes = 80;

const part = text(errorBytesMax);
const summary = { name: part, message: part, code: optional(part), stack: optional(part) };
const errorShape: Shape<RecordedError> = record({ ...summary, causes: list(record(summary), causesMax) });
const time = integer(0, 8.64e15);
export const failureShape: Shape<Failure> = record({
  error: optional(errorShape),
  firstFailedAt: time,
  lastFailedAt: time,
});

/** The header field `error` of a request. */
export const errorField: Shape<RecordedError | undefined> = optional((value, path) => {
  const error = parsed(text(errorBytesMax)(value, path), errorShape);
  if (error === undefined) throw new InvalidRequest(`${path} must be an error as JSON`);
  return error;
});

const clip = (whole: string, charsMax: number): string =>
  whole.length <= charsMax ? whole : `${whole.slice(0, charsMax - 3).toWellFormed()}...`;

function shortened({ name, message, code, stack }: ErrorSummary, charsMax: number): ErrorSummary {
  const short = clip(message, Math.ceil(charsMax / 2));
  // A stack begins with the message, which must not displace the frames.
  const frames = charsMax < 200 ? undefined : stack?.replace(message, () => short);
  return {
    name: clip(name, Math.min(charsMax, 100)),
    message: short,
    ...(code !== undefined && { code: clip(code, Math.min(charsMax, 100)) }),
    ...(frames !== undefined && { stack: clip(frames, charsMax) }),
  };
}

/** Truncates the texts evenly, then drops the stacks, and then the causes. @returns undefined if nothing fits. */
export function fitted(error: RecordedError, bytesMax: number): RecordedError | undefined {
  for (let charsMax = errorBytesMax; charsMax >= 32; charsMax = Math.floor(charsMax * 0.75)) {
    const causes = error.causes.slice(0, charsMax < 64 ? 0 : causesMax);
    const fit = { ...shortened(error, charsMax), causes: causes.map((cause) => shortened(cause, charsMax)) };
    if (bytesOf(JSON.stringify(fit)) <= bytesMax) return fit;
  }
  return undefined;
}

/** @returns undefined if not even the times fit. */
export function failureJson({ error, ...times }: Failure, bytesMax: number): string | undefined {
  if (bytesMax < failureOverheadBytes) return undefined;
  const room = Math.min(errorBytesMax, bytesMax - failureOverheadBytes);
  return JSON.stringify({ error: error && fitted(error, room), ...times });
}
