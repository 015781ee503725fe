import { type BookieId, isBookieId } from "../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdMax } from "../../core/ledger/metadata/ledger-path.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { BookieSettings } from "../../prod/servers/bookie/bookie-config.ts";
import type { DashCommand } from "../command/dash-command.ts";
import type { DashArguments } from "../command/options.ts";

/** The format of ledger ids, on the command line and in output. */
export type LedgerIdFormat = "long" | "hex" | "uuid";

/** The shell options that precede the command, and the configuration that they select. */
export interface BkShell {
  readonly settings: BookieSettings;
  readonly idFormat: LedgerIdFormat;
  /** Whether payloads are shown as text, where possible, or as hex. */
  readonly entryFormat: "string" | "hex";
}

/** One command of BookKeeper's shell. */
export interface BkCommand extends DashCommand {
  /** @returns whether it succeeded. */
  readonly run: (shell: BkShell, args: DashArguments) => Promise<boolean>;
}

export function ledgerIdText(id: bigint, format: LedgerIdFormat): string {
  if (format === "long") return String(id);
  const hex = id.toString(16);
  return format === "hex" ? hex : hex.padStart(32, "0").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** @throws UsageError */
export function ledgerIdOf(text: string | undefined, format: LedgerIdFormat): bigint {
  if (text === undefined) throw new UsageError("-l is required: the id of a ledger");
  const digits = format === "uuid" ? text.replaceAll("-", "") : text;
  const shape = { long: /^\d{1,19}$/, hex: /^[0-9a-f]{1,16}$/i, uuid: /^[0-9a-f]{32}$/i }[format];
  const id = shape.test(digits) ? BigInt(format === "long" ? digits : `0x${digits}`) : -1n;
  if (id < 0n || id > ledgerIdMax)
    throw new UsageError(
      `-l is ${JSON.stringify(text)}; allowed: the id of a ledger (-ledgeridformat ${format})`,
    );
  return id;
}

/** @throws UsageError */
export function bookieIdOf(text: string): BookieId {
  if (!isBookieId(text))
    throw new UsageError(`${JSON.stringify(text)} is not the id of a bookie; \`bookieinfo\` lists them`);
  return text;
}

/** The value of an integer option. */
export function integerOption({ options }: DashArguments, name: string, fallback: number, min = 0): number {
  const text = options.get(name);
  if (text === undefined) return fallback;
  if (!/^\d{1,15}$/.test(text) || Number(text) < min)
    throw new UsageError(`-${name} is ${JSON.stringify(text)}; allowed: a whole number from ${min}`);
  return Number(text);
}
