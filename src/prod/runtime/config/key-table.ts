import { editDistance } from "../../platform/process/suggest.ts";
import type { Environment } from "./environment.ts";
import { serviceKeys } from "./service-keys.ts";

/**
 * Safety-relevant keys that this server cannot obey. A name that ends in `*` matches all keys with that
 * prefix.
 */
export interface Restriction {
  readonly keys: readonly string[];
  /**
   * Values that match what the server does anyway, compared case-insensitively. An empty value is always
   * accepted.
   */
  readonly accepted: readonly string[];
  /** Why other values are refused, and the alternative. */
  readonly advice: string;
}

/**
 * The keys of an Apache server that ours does not honour. Safety means where data lives, how long it is kept, who may
 * connect or write how much, and who belongs to the group: such a key is restricted, never harmless.
 */
export interface KeyTable {
  /** Such as `ZooKeeper 3.9`. */
  readonly product: string;
  readonly restricted: readonly Restriction[];
  /** Tuning, metrics and the like. A restriction takes precedence over a prefix here. */
  readonly harmless: readonly string[];
  /** The prefix of a key when it is given as a Java system property. */
  readonly propertyPrefix?: string;
  /** Environment variables through which the Apache server gets keys as `-Dkey=value`. */
  readonly javaVariables?: readonly string[];
  /** Honoured keys that are also read from there, unless the file sets them. */
  readonly systemProperties?: readonly string[];
  /** The file may be a JSON object. */
  readonly isJson?: boolean;
}

export type KeyClass =
  | { readonly kind: "honoured" | "harmless" | "unknown" }
  | { readonly kind: "restricted"; readonly restriction: Restriction }
  | { readonly kind: "misspelt"; readonly intended: string };

export const words = (text: string): readonly string[] => text.split(/\s+/).filter((word) => word !== "");

/** @param keys separated by white space. */
export function restrict(keys: string, accepted: readonly string[], advice: string): Restriction {
  return { keys: words(keys), accepted, advice };
}

export function accepts({ accepted }: Restriction, value: string): boolean {
  const plain = (text: string): string => words(text.toLowerCase()).join(" ");
  return value === "" || accepted.some((one) => plain(one) === plain(value));
}

/** `server.N` for `server.3`: the name under which numbered keys are honoured. */
export const familyOf = (key: string): string => key.replace(/\.\d+$/, ".N");

const matches = (name: string, key: string): boolean =>
  name.endsWith("*") ? key.startsWith(name.slice(0, -1)) : name === key;

/** Case, separators, a final number and "directories" for "directory" do not distinguish keys. */
const folded = (key: string): string =>
  key
    .replace(/([._-]?\d+|\.N)$/, "0")
    .toLowerCase()
    .replace(/ies$/, "y")
    .replace(/[^a-z0-9]/g, "");

/** No documented key is longer, and comparing a longer one is slow. */
const keyCharsMax = 96;

/** Classifies the keys of a file. */
export class KeyClassifier {
  private readonly honoured: readonly string[];
  private readonly table: KeyTable;
  /** Harmless keys come last, so that a tie in edit distance resolves to the safety key. */
  private readonly spellings: readonly { name: string; text: string; isHarmless: boolean }[];

  constructor(honoured: readonly string[], table: KeyTable) {
    this.honoured = honoured;
    this.table = table;
    const spelt = (isHarmless: boolean) => (name: string) => ({ name, text: folded(name), isHarmless });
    const safety = [
      ...honoured.filter((key) => !serviceKeys.includes(key)),
      ...table.restricted.flatMap(({ keys }) => keys),
    ];
    this.spellings = [...safety.map(spelt(false)), ...table.harmless.map(spelt(true))];
  }

  /** The key without the prefix of a system property. */
  bare(key: string): string {
    const { propertyPrefix = "" } = this.table;
    const name = key.replace(/^-D/, "");
    return name.startsWith(propertyPrefix) ? name.slice(propertyPrefix.length) : name;
  }

  classOf(key: string): KeyClass {
    if (this.honoured.includes(familyOf(key)) && !key.endsWith(".N")) return { kind: "honoured" };
    const bare = this.bare(key);
    const restriction = this.table.restricted.find(({ keys }) => keys.some((name) => matches(name, bare)));
    if (restriction !== undefined) return { kind: "restricted", restriction };
    if (this.table.harmless.includes(bare)) return { kind: "harmless" };
    // Skip comments in the syntax of other formats.
    const intended = /^(;|\/\/)/.test(key) || key.length > keyCharsMax ? undefined : this.intended(bare);
    if (intended !== undefined) return { kind: "misspelt", intended };
    return { kind: this.table.harmless.some((name) => matches(name, bare)) ? "harmless" : "unknown" };
  }

  /** The safety key that is at most one edit away, or two for a long key. */
  private intended(key: string): string | undefined {
    const text = folded(key);
    let best: string | undefined;
    let bestDistance = text.length < 12 ? 2 : 3;
    for (const spelling of this.spellings) {
      if (spelling.name.endsWith("*")) {
        const prefix = spelling.name.slice(0, -1);
        const isFamily = key.toLowerCase().startsWith(prefix.toLowerCase());
        if (isFamily && !spelling.isHarmless) return prefix + key.slice(prefix.length);
        continue;
      }
      if (Math.abs(spelling.text.length - text.length) >= bestDistance) continue;
      const distance = editDistance(text, spelling.text);
      if (distance >= bestDistance) continue;
      best = spelling.isHarmless ? undefined : spelling.name;
      bestDistance = distance;
    }
    return best;
  }
}

/**
 * One problem for each near miss of a variable that affects safety.
 * @param examined limits the search, if other programs may use similar names.
 */
export function misspeltVariables(
  environment: Environment,
  variables: readonly string[],
  examined: RegExp = /./,
): readonly string[] {
  const classifier = new KeyClassifier(variables, { product: "", restricted: [], harmless: [] });
  return Object.keys(environment).flatMap((name) => {
    const found = examined.test(name) && environment[name] ? classifier.classOf(name) : undefined;
    // A script may keep its own variable beside the right one.
    if (found?.kind !== "misspelt" || environment[found.intended]) return [];
    return [`unknown variable ${name}; did you mean ${found.intended}?`];
  });
}
