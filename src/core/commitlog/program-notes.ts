import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { programNameBytesMax } from "./program-name.ts";
import { Refusals } from "./refusals.ts";
import { decodeFields } from "./snapshot-chunk.ts";

/**
 * What a snapshot says about a program, besides its state and its outcomes. Each note follows an empty list of
 * outcomes, in a chunk of its own. Earlier releases ignore the rest of such a chunk, so the snapshot needs no new format.
 */
export interface ProgramNotes {
  /** The name that the log has recorded. */
  readonly name: string | undefined;
  readonly refusals: Refusals;
}

const tags = { name: 1, refusals: 2 } as const;

/** @returns the chunks of the outcomes, and then those of the notes as of this call. */
export function withNotes(outcomes: Iterator<Uint8Array>, notes: ProgramNotes): Iterator<Uint8Array> {
  const begin = (tag: number): ByteWriter => new ByteWriter(1_024).index(-1).u32(0).u8(tag);
  const refusals = notes.refusals.snapshot(() => begin(tags.refusals));
  return (function* () {
    for (let next = outcomes.next(); next.done !== true; next = outcomes.next()) yield next.value;
    if (notes.name !== undefined) yield begin(tags.name).ascii(notes.name).finish();
    yield* refusals;
  })();
}

/** @param index the last index that the snapshot covers. @throws LogError damaged. */
export function readNotes(chunks: readonly Uint8Array[], index: number): ProgramNotes {
  let name: string | undefined;
  // A snapshot of release 0.4 or earlier has no notes.
  const refusals = new Refusals(index + 1);
  for (const chunk of chunks) {
    const r = new ByteReader(chunk);
    decodeFields(() => {
      r.index();
      const tag = r.u32() === 0 && r.remaining > 0 ? r.u8() : undefined;
      if (tag === tags.name) name = r.ascii(programNameBytesMax);
      else if (tag === tags.refusals) refusals.restore(r);
    });
  }
  return { name, refusals };
}
