import { UsageError } from "../../prod/platform/process/usage-error.ts";

/** An option in DistributedLog's style: one dash and a short name, or two and a long one. */
export interface DashOption {
  readonly short: string;
  readonly long: string;
  /** The placeholder for its value; undefined for a flag. */
  readonly value?: string;
  readonly about: string;
}

export interface DashArguments {
  /** By short name; "" for one without a value. */
  readonly options: ReadonlyMap<string, string>;
  readonly rest: readonly string[];
}

/** @throws UsageError that names the option. */
export function readDashOptions(known: readonly DashOption[], args: readonly string[]): DashArguments {
  const options = new Map<string, string>();
  const rest: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] ?? "";
    if (arg === "\\") {
      // The cluster guide ends its lines with two backslashes. The shell then ends the command there, and
      // passes one as an argument.
      if (at < args.length - 1) continue;
      throw new UsageError(
        "this line ends in two backslashes; use one to continue the command on the next line",
      );
    }
    if (!/^-{1,2}[A-Za-z]/.test(arg)) {
      rest.push(arg);
      continue;
    }
    const [, name = "", , joined] = /^-{1,2}([^=]+)(=(.*))?$/s.exec(arg) ?? [];
    // BookKeeper matches long names case-insensitively.
    const option = known.find(
      ({ short, long }) => short === name || long.toLowerCase() === name.toLowerCase(),
    );
    if (option === undefined) throw new UsageError(`unknown option ${arg}`);
    const value = option.value === undefined ? "" : (joined ?? args[++at]);
    if (value === undefined) throw new UsageError(`${arg} takes a value: ${option.value}`);
    options.set(option.short, value);
  }
  return { options, rest };
}

export function describeDashOptions(known: readonly DashOption[]): string {
  const shown = known.map(
    ({ short, long, value }) => ` -${short},--${long}${value === undefined ? "" : ` <${value}>`}`,
  );
  const width = Math.max(...shown.map((one) => one.length));
  return known.map(({ about }, at) => `${(shown[at] ?? "").padEnd(width)}  ${about}`).join("\n");
}
