import type { Logger } from "pino";
import type { PortSettings } from "../../prod/broker/port-config.ts";

type Options = ReadonlyMap<string, string>;

/** @param allowed what each option may say, by its letter. @returns undefined for a command line that is wrong. */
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

/** Logs the warnings of a configuration; the command line's port counts more than its own. */
export function placeOf<Settings extends PortSettings>(
  options: Options,
  settings: Settings,
  logger: Logger,
): Settings {
  for (const warning of settings.warnings) logger.warn(warning);
  return { ...settings, port: Number(options.get("p") ?? settings.port) };
}
