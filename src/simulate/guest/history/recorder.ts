/** The client's `History`. `createHistory` runs `inRealm`, so the checks themselves are passed to it. */
import type * as Effects from "./effects.ts";
import type { checkLinearizable } from "./linearizable.ts";
import type { Requests } from "./requests.ts";
import type { History, HistoryOptions, Key, Model, Moment, Operation, Send } from "./types.ts";
import type { Verdict } from "./verdict.ts";

export interface RecorderPorts {
  readonly requests: Requests;
  readonly effects: typeof Effects;
  readonly checkLinearizable: typeof checkLinearizable;
  now(): Moment;
  /** Called for each operation whose outcome is `ok`. */
  succeeded(): void;
  /** Whether a fault sends this operation twice at once. */
  duplicate(type: string, key: Key): boolean;
  copy<Value>(value: Value): Value;
  /** @returns the function that completes the check. */
  beginCheck(): (verdict: Verdict | undefined) => void;
}

export function createHistory(ports: RecorderPorts, options: HistoryOptions): History {
  const { requests, effects, now, copy, beginCheck } = ports;
  const operations: Operation[] = [];
  const isKey = (key: unknown): boolean => typeof key === "string" || typeof key === "number";
  const keyList = (check: string, keys: readonly Key[]): readonly Key[] => {
    if (Array.isArray(keys) && keys.every(isKey)) return keys;
    throw new TypeError(`${check} takes an array of strings or numbers, such as rows.map((row) => row.id).`);
  };

  const call = async (type: string, key: Key, value: unknown, send: Send): Promise<Operation> => {
    if (!isKey(key)) throw new TypeError(`The key of ${type} must be a string or a number.`);
    if (typeof value === "function")
      throw new TypeError(`${type} takes a value before the function that sends it.`);
    const operation: Operation = { type, key, value: copy(value), outcome: "unknown", start: now() };
    operations.push(operation);
    // Any other request may rightly take effect each time that it is sent.
    const isRepeatable = type === "add" || (type !== "read" && (options.attempts ?? 1) > 1);
    const isDuplicated = isRepeatable && ports.duplicate(type, key);
    const answer = await requests[isDuplicated ? "sendTwice" : "send"](type, send, options);
    if (type === "compareAndSet" && answer.outcome === "ok" && typeof answer.result !== "boolean")
      throw new TypeError("The request of compareAndSet must return true, false or a Response.");
    if (answer.outcome === "ok") ports.succeeded();
    const isChecked = type !== "add" && type !== "write";
    // The history keeps a copy, because the caller may modify what it has read.
    Object.assign(operation, isChecked ? copy(answer) : answer, { end: now() });
    return { ...operation, ...answer };
  };

  return {
    operations,
    call,
    add: (key, send) => call("add", key, undefined, send),
    write: (key, value, send) => call("write", key, value, send),
    read: (key, send) => call("read", key, undefined, send),
    compareAndSet: (key, expected, value, send) => call("compareAndSet", key, [expected, value], send),
    async checkNoLostWrites(stored) {
      const complete = beginCheck();
      const values = new Map<string, unknown>();
      const acknowledged = new Set(operations.filter(({ outcome }) => outcome === "ok"));
      if (typeof stored === "function") {
        for (const key of effects.acknowledgedKeys(operations)) {
          const { result, error } = await requests.sendUntilOk(
            "read",
            (signal) => stored(key, signal),
            options,
          );
          if (error !== undefined) return complete(effects.unreadable(operations, key, error));
          values.set(String(key), copy(result));
        }
      } else
        for (const key of keyList("checkNoLostWrites", stored)) values.set(String(key), effects.anyValue);
      // A write that was acknowledged during these reads may have come too late for them.
      const known = operations.map(
        (operation): Operation =>
          operation.outcome === "ok" && !acknowledged.has(operation)
            ? { ...operation, outcome: "unknown" }
            : operation,
      );
      complete(effects.checkNoLostWrites(known, values));
    },
    checkAtMostOnce: (keys) =>
      beginCheck()(effects.checkAtMostOnce(operations, keyList("checkAtMostOnce", keys))),
    checkLinearizable({ initial, step }: Model = {}) {
      const model: Model =
        step === undefined
          ? { initial }
          : { initial, step: (state, operation) => step(copy(state), operation) };
      beginCheck()(ports.checkLinearizable(operations, model));
    },
  };
}
