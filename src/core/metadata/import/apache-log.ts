import { getU32 } from "../../base/bytes.ts";
import { adler32 } from "./adler32.ts";
import { decodeTransaction, type LoggedTransaction } from "./apache-transaction.ts";
import {
  checkFileHeader,
  corrupt,
  fieldBytesMax,
  fileHeaderBytes,
  Input,
  isTornHeader,
  isZero,
  type Parser,
  restOf,
} from "./input.ts";

/** A record is an Adler-32 in eight bytes, a length, the transaction and this byte. */
const endMark = 0x42;
const recordHeaderBytes = 12;

/**
 * Decodes a transaction log of Apache ZooKeeper. The file is preallocated, so zeros follow the last record.
 *
 * A crash can leave the last record incomplete. Such a record was not synced, so this server did not acknowledge
 * it. It lacks its end mark, and only zeros follow it. Any other invalid record is corruption.
 * @returns the offset of a torn last record; undefined if there is none.
 */
export function* parseLog(take: (transaction: LoggedTransaction) => void): Parser<number | undefined> {
  const input = new Input();
  const header = yield* input.takeUpTo(fileHeaderBytes);
  // A full disk or a crash can leave part of the header, and no transaction.
  if (isTornHeader(restOf(header), "ZKLG")) {
    if (yield* input.isRestZero()) return undefined;
    throw corrupt("the file does not begin with a complete header");
  }
  checkFileHeader(header, "ZKLG");
  for (;;) {
    const { offset } = input;
    const head = restOf(yield* input.takeUpTo(recordHeaderBytes));
    if (head.length < recordHeaderBytes) return isZero(head) ? undefined : offset;
    const [checksum, length] = [getU32(head, 4), getU32(head, 8)];
    if (getU32(head, 0) !== 0 || length > fieldBytesMax)
      throw corrupt(`the record at offset ${offset} has an invalid header`);
    const body = restOf(yield* input.takeUpTo(length + 1));
    const mark = body[length] ?? 0;
    const isIntact = length > 0 && body.length >= length && adler32(body, 0, length) === checksum;
    if (isIntact) take(decodeTransaction(body.subarray(0, length)));
    if (isIntact && mark === endMark) continue;
    if (mark !== 0 || !(yield* input.isRestZero()) || (!isIntact && endsEarlier(body, checksum)))
      throw corrupt(`the record at offset ${offset} does not match its checksum`);
    return isIntact || isZero(head) ? undefined : offset;
  }
}

/** A corrupt length that reaches into the zeros makes a whole record, and all after it, look like a torn one. */
function endsEarlier(body: Uint8Array, checksum: number): boolean {
  let [sum, summed] = [1, 0];
  for (let at = body.indexOf(endMark); at >= 0; at = body.indexOf(endMark, at + 1)) {
    sum = adler32(body, summed, at, sum);
    summed = at;
    if (sum === checksum) return true;
  }
  return false;
}
