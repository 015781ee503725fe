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

/**
 * Bytes that others cannot predict. Each comes from its own stream: in production, streams are cryptographically
 * independent, but the numbers within one stream are not.
 */
export function secretBytes(random: Random, name: string, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, at) => random.draw(`${name}.${at}`, 0) & 0xff);
}
