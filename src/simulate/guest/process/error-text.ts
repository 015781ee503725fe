import { inspect, types } from "node:util";

const detailCharsMax = 20_000;

/** Describes a value that a guest threw: in one line, and as Node would print it. */
export function describeError(error: unknown): { readonly message: string; readonly detail: string } {
  try {
    const detail = inspect(error, { depth: 4 }).slice(0, detailCharsMax);
    const isError = types.isNativeError(error) || (typeof error === "object" && "stack" in Object(error));
    const { name, message } = Object(error) as Partial<Error>;
    const text = isError ? `${name}: ${message}` : detail;
    return { message: text.split("\n", 1)[0] ?? "", detail };
  } catch {
    return { message: "a value that cannot be printed", detail: "" };
  }
}
