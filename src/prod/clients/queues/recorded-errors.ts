import { inspect, types } from "node:util";
import {
  causesMax,
  type ErrorSummary,
  errorBytesMax,
  fitted,
  type RecordedError,
} from "../../../core/broker/protocol/failure.ts";
import { escapeControls } from "../../platform/process/escape-controls.ts";

/** `DOMException`, and the errors of other realms, are each only one of the two. */
const isError = (value: unknown): value is Error => value instanceof Error || types.isNativeError(value);
const textOf = (value: unknown): string =>
  typeof value === "string" ? value : inspect(value, { breakLength: Number.POSITIVE_INFINITY });

function summaryOf(thrown: unknown): ErrorSummary {
  if (!isError(thrown)) return { name: "NonError", message: textOf(thrown) };
  const { name, message, stack, code } = thrown as Error & { readonly code?: unknown };
  // Most subclasses do not set a name.
  const ownName = name === "Error" ? thrown.constructor.name || name : name;
  return {
    name: textOf(ownName),
    message: textOf(message),
    ...((typeof code === "string" || typeof code === "number") && { code: String(code) }),
    ...(typeof stack === "string" && { stack }),
  };
}

function reasonsOf(thrown: unknown): readonly unknown[] {
  if (typeof thrown !== "object" || thrown === null) return [];
  // `error` and `suppressed` are those of a `SuppressedError`.
  const { cause, errors, error, suppressed } = thrown as { readonly [name: string]: unknown };
  const parts = isError(thrown)
    ? [...(Array.isArray(errors) ? errors.slice(0, causesMax) : []), error, suppressed]
    : [];
  return [cause, ...parts].filter((reason) => reason !== undefined && reason !== null);
}

/** Anything that a handler throws, as bounded text. It never throws, whatever the value's getters do. */
export function recordedErrorOf(thrown: unknown): RecordedError {
  try {
    // The iteration also visits what it adds, and the set ends a cycle.
    const chain = new Set([thrown]);
    for (const link of chain)
      for (const reason of reasonsOf(link)) if (chain.size <= causesMax) chain.add(reason);
    const error = { ...summaryOf(thrown), causes: [...chain].slice(1).map(summaryOf) };
    return fitted(error, errorBytesMax) as RecordedError;
  } catch {
    return { name: "NonError", message: "the thrown value cannot be inspected", causes: [] };
  }
}

/** The name, the message and the code, on one line that is safe for a terminal. */
export const headlineOf = ({ name, message, code }: ErrorSummary): string =>
  escapeControls(
    `${name}${message && `: ${message}`}${code === undefined || message.includes(code) ? "" : ` (${code})`}`,
  );

/** An error with its stack and its causes. Every line but the first is indented, so none can pass for another report. */
export function errorText(error: RecordedError): string {
  const linesOf = (one: ErrorSummary, prefix: string): string[] => [
    prefix + headlineOf(one),
    ...(one.stack?.replace(one.message, "").match(/^ +at .*/gm) ?? []).map(escapeControls),
  ];
  return [...linesOf(error, ""), ...error.causes.flatMap((cause) => linesOf(cause, "  caused by "))].join(
    "\n",
  );
}
