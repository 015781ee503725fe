import { InvalidArgumentError, Option } from "commander";
import { wholeNumber } from "../command/commander.ts";

export function generationOption(description: string): Option {
  return new Option("--generation <number>", description).argParser(wholeNumber(1));
}

const unitMs = { m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** A unit is required, because a mistaken one would delete generations. */
export function retentionMs(text: string): number {
  if (text === "0") return 0;
  const match = /^(\d{1,6})([mhd])$/.exec(text);
  if (match === null) throw new InvalidArgumentError("Allowed: a time such as 90m, 36h or 30d, or 0.");
  return Number(match[1]) * unitMs[match[2] as keyof typeof unitMs];
}
