import type { CallLimits } from "./calls.ts";
import { checkedSignal, checkedTimeoutMs } from "./client-input.ts";
import type { CallOptions } from "./client-options.ts";

/**
 * Checks the names of a call's options, its timeout and its signal.
 * @param defaultTimeoutMs the client's timeout, if it has one.
 * @param names the method's options besides `timeoutMs` and `signal`.
 * @throws LogError bad-configuration.
 */
export function checkedLimits(
  options: CallOptions | undefined,
  defaultTimeoutMs: number | undefined,
  names: readonly string[] = [],
): CallLimits {
  if (options === undefined) return { timeoutMs: defaultTimeoutMs, signal: undefined };
  const signal = checkedSignal(options, names);
  const timeoutMs = options.timeoutMs ?? defaultTimeoutMs;
  return { timeoutMs: timeoutMs === undefined ? undefined : checkedTimeoutMs(timeoutMs), signal };
}
