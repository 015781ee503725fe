import { type FaultSettings, type KnobPath, knobPaths, parseKnob } from "./settings.ts";

/** A setting that is unknown or has an invalid value. */
export class SettingError extends Error {
  override readonly name = "SettingError";
  readonly path: string;
  /** Whether the path itself is unknown. */
  readonly unknown: boolean;

  constructor(path: string, unknown: boolean, message: string) {
    super(message);
    this.path = path;
    this.unknown = unknown;
  }
}

/**
 * @param overrides values by dotted path, as text: `{ "network.loss": "0.1" }`.
 * @throws SettingError for the first one that is unknown or invalid.
 */
export function parseOverrides(overrides: Readonly<Record<string, string>>): Partial<FaultSettings> {
  const parsed: Partial<FaultSettings> = {};
  for (const [name, text] of Object.entries(overrides)) {
    const path = checkedPath(name);
    const value = parseKnob(path, text);
    if (typeof value === "string") throw new SettingError(path, false, `${path}=${text}: expected ${value}`);
    parsed[path] = value;
  }
  return parsed;
}

/** @throws SettingError unless a setting has this path. */
export function checkedPath(path: string): KnobPath {
  if ((knobPaths as readonly string[]).includes(path)) return path as KnobPath;
  throw new SettingError(path, true, `unknown setting ${path}`);
}
