import type { Logger } from "pino";
import type { PortSettings } from "../../prod/broker/port-config.ts";

type Options = ReadonlyMap<string, string>;

/**
 * @param allowed the pattern of each option's value, by letter. @returns undefined for an invalid command
 * line.
 */
export function optionsOf(
  args: readonly string[],
  allowed: { readonly [letter: string]: RegExp },
): Options | undefined {
  const options = new Map<string, string>();
  for (let at = 0; at < args.length; at += 2) {
    const letter = /^-(\w)$/.exec(args[at] ?? "")?.[1] ?? "";
    const value = args[at + 1] ?? "";
    if (!Object.hasOwn(allowed, letter) || !allowed[letter]?.test(value)) return undefined;
    options.set(letter, value);
  }
  return options;
}

/** Logs a configuration's warnings, and lets the command line override its port. */
export function effectiveSettings<Settings extends PortSettings>(
  options: Options,
  settings: Settings,
  logger: Logger,
): Settings {
  for (const warning of settings.warnings) logger.warn(warning);
  return { ...settings, port: Number(options.get("p") ?? settings.port) };
}
