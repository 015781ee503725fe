/** Splits a line at white space. Quoted words may contain spaces, or be empty. */
export function wordsOf(line: string): string[] {
  const words: string[] = [];
  for (const [, double, single, plain] of line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g))
    words.push(double ?? single ?? plain ?? "");
  return words;
}

/** A command's arguments, parsed according to its usage string. */
export interface Arguments {
  /** The options that were given, by letter, with their values. */
  readonly options: ReadonlyMap<string, string>;
  readonly rest: readonly string[];
}

/**
 * @param usage such as `create [-s] [-e] path [data]`. An option followed by a word takes a value.
 * @returns undefined if the words do not match the usage.
 */
export function argumentsOf(usage: string, words: readonly string[]): Arguments | undefined {
  const known = new Map(
    [...usage.matchAll(/\[-(\w)( \w+)?\]/g)].map(([, letter = "", value]) => [letter, value]),
  );
  const positions = usage
    .replaceAll(/\[-[^\]]*\]/g, "")
    .split(" ")
    .filter(Boolean)
    .slice(1);
  const needed = positions.filter((position) => !position.startsWith("[")).length;
  const options = new Map<string, string>();
  const rest: string[] = [];
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? "";
    const letter = /^-(\w)$/.exec(word)?.[1];
    if (letter === undefined || rest.length > 0) {
      rest.push(word);
      continue;
    }
    if (!known.has(letter)) return undefined;
    const takesValue = known.get(letter) !== undefined;
    if (takesValue && at + 1 >= words.length) return undefined;
    options.set(letter, takesValue ? (words[++at] ?? "") : "");
  }
  return rest.length < needed || rest.length > positions.length ? undefined : { options, rest };
}
