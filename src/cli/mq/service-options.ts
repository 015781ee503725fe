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

/** Lets the command line override a configuration's port. */
export function effectiveSettings<Settings extends PortSettings>(
  options: Options,
  settings: Settings,
): Settings {
  return { ...settings, port: Number(options.get("p") ?? settings.port) };
}
