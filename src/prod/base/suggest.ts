/** Changes of one letter (insert, remove, replace, swap neighbours) that make `b` of `a`. */
export function editDistance(a: string, b: string): number {
  // Three rows that take turns: a file may hold many words that nobody knows.
  const newRow = (): number[] => Array.from({ length: b.length + 1 }, (_, j) => j);
  let [before, row, next] = [newRow(), newRow(), newRow()];
  for (let i = 1; i <= a.length; i++) {
    next[0] = i;
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1];
      let best = Math.min((row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1, (row[j - 1] ?? 0) + (same ? 0 : 1));
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        best = Math.min(best, (before[j - 2] ?? 0) + 1);
      }
      next[j] = best;
    }
    [before, row, next] = [row, next, before];
  }
  return row[b.length] ?? 0;
}

/** Of a word that somebody typed; nobody types more, and a longer one would take long to compare. */
const wordCharsMax = 64;

/** The candidate that was probably meant; undefined when none is near. Case counts for nothing. */
export function nearest(word: string, candidates: Iterable<string>): string | undefined {
  const lower = word.slice(0, wordCharsMax).toLowerCase();
  let best: string | undefined;
  let bestDistance = Math.max(2, Math.floor(lower.length / 2)) + 1;
  for (const candidate of candidates) {
    const name = candidate.toLowerCase();
    // The last part of a dotted path, or the start of a name, is often all that one remembers.
    const partial = lower.length >= 3 && (name.startsWith(lower) || name.endsWith(`.${lower}`));
    // Two words differ in their lengths by so many changes at least.
    if (!partial && Math.abs(name.length - lower.length) >= bestDistance) continue;
    const distance = partial ? 1 : editDistance(lower, name);
    if (distance >= bestDistance) continue;
    best = candidate;
    bestDistance = distance;
  }
  return best;
}

/** ` Did you mean x?`, or what there is. */
export function meant(word: string, candidates: readonly string[]): string {
  const near = nearest(word, candidates);
  const all = candidates.length <= 12 ? ` There are: ${candidates.join(", ")}.` : "";
  return near === undefined ? all : ` Did you mean ${near}?${all}`;
}

/** `; did you mean x?`, or nothing. */
export function didYouMean(word: string, known: Iterable<string>): string {
  const near = nearest(word, known);
  return near === undefined ? "" : `; did you mean ${near}?`;
}
