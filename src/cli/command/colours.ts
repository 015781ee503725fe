import { styleText } from "node:util";
import { controlSequence } from "../../prod/platform/process/terminal.ts";

const names = ["bold", "dim", "red", "green", "yellow", "cyan"] as const;

export type Colours = { readonly [name in (typeof names)[number]]: (text: string) => string };

/** @param isWanted by default only on a terminal. Files and pipes get plain text, even in CI. */
export function coloursFor(stream: NodeJS.WriteStream, isWanted: boolean = stream.isTTY === true): Colours {
  const paints = names.map((name) => {
    const [open, close] = (isWanted ? styleText(name, " ", { stream }) : " ")
      .split(" ")
      .map((sequence) => controlSequence(stream, sequence));
    return [name, (text: string) => `${open}${text}${close}`];
  });
  return Object.fromEntries(paints);
}
