import { utf8 } from "../../../../core/base/utf8.ts";
import { mix } from "../../../world/trace-hash.ts";

/** Identifies a write: the number of its client, and its position among that client's writes. */
export interface Mark {
  readonly client: number;
  readonly sequence: number;
}

const prefix = utf8("~mark");
const clientDigits = 3;
const sequenceDigits = 6;
/** Simulated disks deduplicate their content, which is slow for bodies that are almost equal. */
const filler = Uint8Array.from({ length: 65_536 }, (_, at) => "a".charCodeAt(0) + (mix(at, 0) >>> 28));
const zero = "0".charCodeAt(0);

export function markText({ client, sequence }: Mark): string {
  return `~mark${String(client).padStart(clientDigits, "0")}${String(sequence).padStart(sequenceDigits, "0")}`;
}

/** A body of plain text, so that its mark appears unchanged in every protocol and file. */
export function markedBody(mark: Mark, bytes: number): Uint8Array {
  const body = new Uint8Array(bytes);
  const text = filler.subarray(mix(mark.client, mark.sequence) >>> 17);
  for (let at = 0; at < bytes; at += text.length) body.set(text.subarray(0, bytes - at), at);
  body.set(utf8(markText(mark)));
  return body;
}

export function marksIn(bytes: Uint8Array): Mark[] {
  const marks: Mark[] = [];
  const first = prefix[0] as number;
  const numberAt = (at: number, digits: number): number =>
    bytes.subarray(at, at + digits).reduce((value, digit) => 10 * value + digit - zero, 0);
  for (let at = bytes.indexOf(first); at >= 0; at = bytes.indexOf(first, at + 1)) {
    const digitsAt = at + prefix.length;
    if (digitsAt + clientDigits + sequenceDigits > bytes.length) break;
    if (prefix.every((byte, offset) => bytes[at + offset] === byte))
      marks.push({
        client: numberAt(digitsAt, clientDigits),
        sequence: numberAt(digitsAt + clientDigits, sequenceDigits),
      });
  }
  return marks;
}
