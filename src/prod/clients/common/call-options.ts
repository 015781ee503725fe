import { editDistance, suggestion } from "../../platform/process/suggest.ts";
import type { CallLimits } from "./calls.ts";
import {
  checkedAbortSignal,
  checkedObject,
  checkedTimeoutMs,
  checkKeys,
  isWriteCondition,
  unknownOption,
} from "./client-input.ts";
import type { CallOptions } from "./client-options.ts";

/** The options that one method takes. */
export interface OptionRules {
  /** Its options besides `timeoutMs` and `signal`. */
  readonly names: readonly string[];
  /**
   * Set for methods whose released versions ignored unknown options. They still do, with a warning, except
   * for conditions of a write, and for misspellings and variants of the names listed here: ignoring those would
   * give a wrong result.
   */
  readonly decisive?: readonly string[];
}

/** For a method without options of its own. */
export const plainCall: OptionRules = { names: [] };
/** For a method whose released versions took no options, and so ignored any extra argument. */
export const tolerantCall: OptionRules = { names: [], decisive: [] };

/** Names that have been warned about. Bounded, because names may be derived from data. */
const warned = new Set<string>();
const warningsMax = 100;

/**
 * Checks the names of a call's options, its timeout and its signal.
 * @param defaultTimeoutMs the client's timeout, if it has one.
 * @throws LogError bad-configuration.
 */
export function checkedLimits(
  options: CallOptions | undefined,
  { names, decisive }: OptionRules,
  defaultTimeoutMs: number | undefined,
): CallLimits {
  // A method that is passed to `map` or `then` receives extra arguments.
  const isIgnored =
    decisive !== undefined && (typeof options !== "object" || options === null || Array.isArray(options));
  if (options === undefined || isIgnored) return { timeoutMs: defaultTimeoutMs, signal: undefined };
  const known = [...names, "timeoutMs", "signal"];
  if (decisive === undefined) checkKeys(checkedObject("options", options), known);
  else
    for (const [name, value] of Object.entries(options))
      if (value !== undefined && !known.includes(name)) tolerate(name, known, decisive);
  const timeoutMs = options.timeoutMs ?? defaultTimeoutMs;
  return {
    timeoutMs: timeoutMs === undefined ? undefined : checkedTimeoutMs(timeoutMs),
    signal: checkedAbortSignal(options.signal),
  };
}

function tolerate(name: string, known: readonly string[], decisive: readonly string[]): void {
  const shown = JSON.stringify(name.slice(0, 80));
  if (isWriteCondition(name) || decisive.some((option) => resembles(name, option)))
    throw unknownOption(name, known);
  if (warned.has(name) || warned.size >= warningsMax) return;
  warned.add(name);
  process.emitWarning(`quorumlog ignores the unknown option ${shown}.${suggestion(name, known)}`, {
    code: "QUORUMLOG_UNKNOWN_OPTION",
  });
}

/** Whether `name` is `option` with a typing error, or with a word added, as in `afterDlsn` or `startFrom`. */
function resembles(name: string, option: string): boolean {
  const words = name.slice(0, 80).split(/[_-]|(?=[A-Z])/);
  const lower = words.map((word) => word.toLowerCase());
  return lower.includes(option) || (option.length > 2 && editDistance(lower.join(""), option) <= 1);
}
