/** The number of single-character edits (insert, delete, replace, transpose) that turn `a` into `b`. */
export function editDistance(a: string, b: string): number {
  // Reuse three rows instead of allocating a matrix: a file may contain many unknown keys.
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

/** Input is truncated to this length, to bound the cost of a comparison. */
const wordCharsMax = 64;

/** The closest candidate, ignoring case; undefined if none is close. */
export function nearest(word: string, candidates: Iterable<string>): string | undefined {
  const lower = word.slice(0, wordCharsMax).toLowerCase();
  let best: string | undefined;
  let bestDistance = Math.max(2, Math.floor(lower.length / 2)) + 1;
  for (const candidate of candidates) {
    const name = candidate.toLowerCase();
    // Users often remember only a prefix, or the last part of a dotted path.
    const partial = lower.length >= 3 && (name.startsWith(lower) || name.endsWith(`.${lower}`));
    // The difference in length is a lower bound on the edit distance.
    if (!partial && Math.abs(name.length - lower.length) >= bestDistance) continue;
    const distance = partial ? 1 : editDistance(lower, name);
    if (distance >= bestDistance) continue;
    best = candidate;
    bestDistance = distance;
  }
  return best;
}

/** ` Did you mean x?`, followed by the valid choices if there are few. */
export function suggestion(word: string, candidates: readonly string[]): string {
  const near = nearest(word, candidates);
  const all = candidates.length <= 12 ? ` Available: ${candidates.join(", ")}.` : "";
  return near === undefined ? all : ` Did you mean ${near}?${all}`;
}

/** `; did you mean x?`, or nothing. */
export function didYouMean(word: string, known: Iterable<string>): string {
  const near = nearest(word, known);
  return near === undefined ? "" : `; did you mean ${near}?`;
}
