/**
 * Keyed randomness: within one run, the same (stream, key) always yields the same number, so omitting one
 * call does not affect any other. Keys are counters that the caller maintains.
 */
export interface Random {
  /** @returns an integer in [0, 2^32). */
  draw(stream: string, key: number): number;
}

/** Maps a random value to an integer in [low, high]. Uses no floating point, to stay deterministic. */
export function between(draw: number, low: number, high: number): number {
  return low + (draw % (high - low + 1));
}
