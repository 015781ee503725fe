import type { Command, Reply } from "./library-types.ts";

const wordCharsMax = 60;
const wordsMax = 30;

export function bulkString(value: string | number): Reply {
  return { kind: "bulk-string", value: Buffer.from(`${value}`) };
}

export function errorText({ code, message }: Extract<Reply, { kind: "error" }>): string {
  return code === undefined ? message : `${code} ${message}`;
}

/** A reply as JavaScript data, with text instead of bytes. */
export function plainReply(reply: Reply): unknown {
  if (reply.kind === "error") return { error: errorText(reply) };
  if ("items" in reply) return Array.from(reply.items, plainReply);
  if ("entries" in reply) {
    const pairs = Array.from(reply.entries, (pair) => Array.from(pair, plainReply));
    return reply.kind === "flat-pairs" ? pairs : Object.fromEntries(pairs);
  }
  const value = "value" in reply ? reply.value : null;
  if (typeof value === "bigint" && Number.isSafeInteger(Number(value))) return Number(value);
  return value instanceof Uint8Array ? value.toString() : value;
}

/** As one would type it, with long arguments truncated. */
export function commandText({ command, args }: Command): string {
  const words = args.slice(0, wordsMax).map(wordText);
  return [`${command}`.toUpperCase(), ...words, ...(args.length > wordsMax ? ["…"] : [])].join(" ");
}

export function wordText(bytes: Buffer): string {
  const word = bytes.toString("utf8", 0, wordCharsMax) + (bytes.length > wordCharsMax ? "…" : "");
  return /^[^\s\p{C}]+$/u.test(word) ? word : JSON.stringify(word);
}
