import { printable } from "./text.ts";

/** For a stand-in whose handler threw. */
export const handlerHint =
  "A stand-in's handler takes a fetch `Request` and its `state`, and returns a `Response` or a JSON value. It runs as a separate simulated process, so it cannot use variables or imports of the file around it: pass values in `state`.";

/** @param names were looked up, and are not hosts. */
export function unknownNamesHint(names: readonly string[]): string | undefined {
  if (names.length === 0) return undefined;
  return printable(
    `No host is called ${names.slice(0, 5).join(" or ")}, and the real network is out of reach. Add a program or a stand-in to \`hosts\`, such as "${names[0]}": (request) => Response.json({}).`,
  );
}
