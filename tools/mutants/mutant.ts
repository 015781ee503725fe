/**
 * An injected bug: an edit to one source file, stored separately so that the sources stay clean. A simulator
 * that cannot distinguish the mutated program from the correct one would miss the same bug in real code.
 */
export interface Mutant {
  readonly name: string;
  /** The part of the protocol that it breaks. Every mutant in the catalogue has one. */
  readonly area?: string;
  /** Relative to the root of the repository, with `/`. */
  readonly file: string;
  /** Text that occurs in the file exactly once, as it is or with other white space. */
  readonly find: string;
  readonly replace: string;
  /** The rule that the edit breaks, as a sentence. */
  readonly breaks: string;
  /** Where the bug was seen, or where the rule is documented. */
  readonly source: string;
  /** The scenario that must find it. Every mutant in the catalogue has one. */
  readonly scenario?: string;
  /** The checker that must find it. Violations that other checkers report are ignored. */
  readonly checker?: string;
  /** Replaces the default budget of seeds. No mutant in the catalogue has one. */
  readonly seeds?: number;
  /** Whether it is found only with the assertions in core on. */
  readonly assertions?: boolean;
}

const namePattern = /^[a-z0-9][a-z0-9-]{0,63}$/;
const filePattern = /^(src|scenarios)\/[A-Za-z0-9][A-Za-z0-9._/-]*\.ts$/;

/** @returns the mutant, or a description of what is wrong with the text. */
export function parseMutant(text: string): Mutant | string {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return "it is not JSON";
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) return "it is not a JSON object";
  const fields = value as Readonly<Record<string, unknown>>;
  for (const key of ["name", "file", "find", "replace", "breaks", "source"])
    if (typeof fields[key] !== "string") return `"${key}" must be a string`;
  for (const key of ["area", "scenario", "checker"])
    if (fields[key] !== undefined && typeof fields[key] !== "string")
      return `"${key}" must be a string, or be omitted`;
  const mutant = value as Mutant;
  if (!namePattern.test(mutant.name)) return '"name" must consist of lower-case letters, digits and hyphens';
  if (!filePattern.test(mutant.file) || mutant.file.includes(".."))
    return '"file" must be a TypeScript source under src or scenarios, relative to the root of the repository';
  if (mutant.find === "") return '"find" must not be empty';
  if (mutant.seeds !== undefined && !(Number.isSafeInteger(mutant.seeds) && mutant.seeds >= 1))
    return '"seeds" must be a whole number from 1, or be omitted';
  if (mutant.assertions !== undefined && typeof mutant.assertions !== "boolean")
    return '"assertions" must be true or false, or be omitted';
  return mutant;
}

/** @returns the edited text, or undefined when `find` does not match exactly once. */
export function applyMutant(mutant: Mutant, text: string): string | undefined {
  const [match, second] = matches(mutant, text);
  if (match === undefined || second !== undefined) return undefined;
  return text.slice(0, match.start) + mutant.replace + text.slice(match.end);
}

/** The exact matches of `find`, including overlapping ones. If there is none, those that differ in white space. */
export function matches({ find }: Mutant, text: string): { start: number; end: number }[] {
  const literal = (part: string): string => part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  const search = (pattern: string) =>
    [...text.matchAll(new RegExp(`(?=(${pattern}))`, "g"))].map(({ index, 1: found = "" }) => ({
      start: index,
      end: index + found.length,
    }));
  const exact = search(literal(find));
  return exact.length > 0 ? exact : search((find.match(/\w+|\S/g) ?? [find]).map(literal).join("\\s*"));
}
