import { type Colours, coloursFor } from "../command/colours.ts";

const isWanted = process.env["FORCE_COLOR"] !== undefined || process.stdout.isTTY === true;

/** Colours on a terminal, or if FORCE_COLOR is set. */
export const colours: Colours = coloursFor(process.stdout, isWanted);
