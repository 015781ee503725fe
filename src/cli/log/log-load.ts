import type { Readable } from "node:stream";
import { TextDecoder } from "node:util";
import { entryBodyBytesMax } from "../../core/base/entry.ts";
import { InputError } from "../../prod/platform/process/command-fault.ts";

/** In the worst case, a six-character escape for each byte, plus the surrounding JSON. */
const lineCharsMax = entryBodyBytesMax * 6 + 1_024;

/** The entries that `dump --json` or `log tail --json` printed. Blank lines are skipped. @throws InputError. */
export async function* printedEntries(input: Readable): AsyncGenerator<Uint8Array> {
  let line = 0;
  for await (const text of linesOf(input)) {
    line += 1;
    // Each export may begin with a byte order mark, which `trim` removes too.
    if (text.trim() !== "") yield bodyOf(text.trim(), line);
  }
}

async function* linesOf(input: Readable): AsyncGenerator<string> {
  let pending: string[] = [];
  let length = 0;
  const decoder = new TextDecoder("utf-8", { fatal: true });
  for await (const chunk of input as AsyncIterable<Uint8Array>) {
    const [end = "", ...next] = decoded(decoder, chunk).split("\n");
    pending.push(end);
    length += end.length;
    if (length > lineCharsMax) throw new InputError("a line is longer than any entry");
    if (next.length === 0) continue;
    yield pending.join("");
    const rest = next.pop() ?? "";
    yield* next;
    pending = [rest];
    length = rest.length;
  }
  decoded(decoder);
  if (length > 0) yield pending.join("");
}

/** @throws InputError for invalid UTF-8, which would otherwise be stored altered. */
function decoded(decoder: TextDecoder, chunk?: Uint8Array): string {
  try {
    return decoder.decode(chunk, { stream: chunk !== undefined });
  } catch (error) {
    throw new InputError("the input is not UTF-8 text", { cause: error });
  }
}

/** @throws InputError. */
function bodyOf(text: string, line: number): Uint8Array {
  const { data, encoding } = parsed(text);
  if (typeof data === "string" && encoding === undefined) {
    const bytes = Buffer.from(data);
    // A lone surrogate would be stored as a replacement character.
    if (bytes.toString() === data) return bytes;
  }
  if (typeof data === "string" && encoding === "base64") {
    const bytes = Buffer.from(data, "base64");
    if (bytes.toString("base64") === data) return bytes;
  }
  throw new InputError(
    `line ${line} is not an entry as \`quorumlog dump --json\` prints it: {"index":7,"term":2,"data":"text"}, with "encoding":"base64" for binary data`,
  );
}

function parsed(text: string): { readonly data?: unknown; readonly encoding?: unknown } {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}
