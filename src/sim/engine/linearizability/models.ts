import type { SequentialModel } from "./wgl.ts";

/** An operation on a register, with its result. `got` is undefined if the response was lost. */
export type RegisterCall =
  | { readonly op: "read"; readonly got: string | undefined }
  | { readonly op: "write"; readonly value: string }
  /** Writes `value` if the register holds `from`; `got` says whether it did. */
  | { readonly op: "swap"; readonly from: string; readonly value: string; readonly got: boolean | undefined };

/**
 * A register with read, write and compare-and-swap. Its initial value is `initial`, by default the empty
 * string.
 */
export function registerModel(initial = ""): SequentialModel<string, RegisterCall> {
  return { initial, key: (state) => state, step: stepOfRegister, changesNothing };
}

function changesNothing(call: RegisterCall | KeyValueCall): boolean {
  return call.op === "read" || call.op === "get" || (call.op === "swap" && call.got === false);
}

function stepOfRegister(state: string, call: RegisterCall): readonly string[] {
  if (call.op === "write") return [call.value];
  if (call.op === "read") return call.got === undefined || call.got === state ? [state] : [];
  return swapped(state, call);
}

function swapped<State>(
  state: State,
  { from, value, got }: { readonly from: State; readonly value: State; readonly got: boolean | undefined },
): readonly State[] {
  const swaps = from === state;
  if (got !== undefined && got !== swaps) return [];
  return [swaps ? value : state];
}

/**
 * An operation on a key-value store, with its result. `got` is undefined if the response was lost, and null
 * if the key had no value.
 */
export type KeyValueCall = { readonly key: string } & (
  | { readonly op: "get"; readonly got: string | null | undefined }
  | { readonly op: "put"; readonly value: string }
  | { readonly op: "append"; readonly value: string }
  | { readonly op: "delete" }
  | {
      readonly op: "swap";
      readonly from: string | null;
      readonly value: string;
      readonly got: boolean | undefined;
    }
);

/** A key-value store. Each key is checked independently. */
export const keyValueModel: SequentialModel<string | null, KeyValueCall> = {
  initial: null,
  key: (state) => (state === null ? "" : `=${state}`),
  partOf: ({ key }) => key,
  changesNothing,
  step(state, call) {
    switch (call.op) {
      case "get":
        return call.got === undefined || call.got === state ? [state] : [];
      case "put":
        return [call.value];
      case "append":
        return [(state ?? "") + call.value];
      case "delete":
        return [null];
      case "swap":
        return swapped(state, call);
    }
  },
};
