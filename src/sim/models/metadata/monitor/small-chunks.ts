/** A snapshot is cut into about this many chunks. */
const chunksPerSnapshot = 6;

/**
 * Cuts a snapshot's chunks into smaller ones, at arbitrary bytes. A simulated tree fits into one chunk, so its
 * restore would otherwise be a single step.
 */
export function inSmallChunks(chunks: Iterator<Uint8Array>): Iterator<Uint8Array> {
  const pieces: Uint8Array[] = [];
  return {
    next: () => {
      if (pieces.length === 0) {
        const next = chunks.next();
        if (next.done === true) return next;
        const size = Math.ceil(next.value.length / chunksPerSnapshot);
        for (let at = 0; at < next.value.length; at += size) pieces.push(next.value.subarray(at, at + size));
      }
      return { done: false, value: pieces.shift() as Uint8Array };
    },
    return: () => chunks.return?.() ?? { done: true, value: undefined },
  };
}
