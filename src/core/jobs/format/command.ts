import { putU32, viewOf } from "../../base/bytes.ts";
import { borrowingUtf8 } from "../../base/utf8.ts";
import type { LeaderTime } from "../../commitlog/application.ts";
import type { WireText, WriteArgument, WriteName } from "./calls.ts";
import { callsMax, inlineTextMax } from "./limits.ts";

/*
 * A command, big-endian:
 *
 *   0  "QJ"          2  version        3  kind
 *   4  the bytes of the calls (u32)
 *   8  the caller's time              (f64, milliseconds)
 *  16  the leader's wall clock        (f64, stamped)
 *  24  the leader's monotonic clock   (f64, stamped)
 *  32  the calls, as a JSON list of `[name, queue, argument, lengths]`
 *      the long texts of all calls in UTF-8, in order. `lengths` has their sizes, and may be omitted.
 *
 * Logs are replayed, so the meaning of a version never changes.
 */
const [magic, version] = [0x514a, 1];
export const headerBytes = 32;

/**
 * - `adds`: its calls add jobs, so a leader that has no space for them may replace it.
 * - `disk-full`, `records-full`: such a replacement. It has no calls, and all of the original's are denied.
 */
const kinds = ["other", "adds", "disk-full", "records-full"] as const;
export type CommandKind = (typeof kinds)[number];

export interface DecodedCommand extends LeaderTime {
  readonly kind: CommandKind;
  readonly callerMs: number;
  readonly calls: readonly unknown[];
  /** The offset of the first long text. */
  readonly textsAt: number;
}

const decoder = new TextDecoder();
const borrowUtf8 = borrowingUtf8();
const encoder = new TextEncoder();

/** @returns undefined unless the body has the header of a command. */
export function kindOf(body: Uint8Array): CommandKind | undefined {
  if (body.length < headerBytes || body[0] !== magic >> 8 || body[1] !== (magic & 255)) return undefined;
  return body[2] === version ? kinds[body[3] as number] : undefined;
}

/** @returns undefined for anything but a command. Its calls are not checked yet. */
export function decodeCommand(body: Uint8Array): DecodedCommand | undefined {
  const kind = kindOf(body);
  if (kind === undefined) return undefined;
  const view = viewOf(body);
  const textsAt = headerBytes + view.getUint32(4);
  const [callerMs, wallMs, monotonicMs] = [view.getFloat64(8), view.getFloat64(16), view.getFloat64(24)];
  const isTime = (ms: number): boolean => Math.abs(ms) <= Number.MAX_SAFE_INTEGER;
  if (textsAt > body.length || !isTime(callerMs) || !isTime(wallMs) || !isTime(monotonicMs)) return undefined;
  let calls: unknown;
  try {
    calls = textsAt === headerBytes ? [] : JSON.parse(decoder.decode(body.subarray(headerBytes, textsAt)));
  } catch {
    return undefined;
  }
  if (!Array.isArray(calls) || calls.length > callsMax) return undefined;
  return { kind, callerMs, wallMs, monotonicMs, calls, textsAt };
}

/** Writes the leader's time into a command, in place. */
export function stamp(body: Uint8Array, { wallMs, monotonicMs }: LeaderTime): void {
  const view = viewOf(body);
  view.setFloat64(16, wallMs);
  view.setFloat64(24, monotonicMs);
}

/** The command that takes the place of one whose jobs do not fit. */
export function replacementOf(body: Uint8Array, kind: "disk-full" | "records-full"): Uint8Array {
  const header = Uint8Array.from(body.subarray(0, headerBytes));
  header[3] = kinds.indexOf(kind);
  putU32(header, 4, 0);
  return header;
}

/** The long texts of one call. */
export class CallTexts {
  readonly texts: (string | Uint8Array)[] = [];
  readonly lengths: number[] = [];
  bytes = 0;

  /** What stands for the text in the call's argument. */
  of(text: string): WireText;
  of(text: string | undefined): WireText | undefined;
  of(text: string | undefined): WireText | undefined {
    return text === undefined || text.length <= inlineTextMax ? text : this.add(text);
  }

  add(text: string | Uint8Array): number {
    const { length } = typeof text === "string" ? borrowUtf8(text) : text;
    this.bytes += length;
    this.lengths.push(length);
    return this.texts.push(text) - 1;
  }
}

export interface EncodedCall {
  readonly json: string;
  readonly texts: CallTexts | undefined;
}

export function encodeCall<Name extends WriteName>(
  name: Name,
  queue: string,
  argument: WriteArgument<Name>,
  texts?: CallTexts,
): EncodedCall {
  if (texts === undefined || texts.bytes === 0)
    return { json: JSON.stringify([name, queue, argument]), texts: undefined };
  return { json: JSON.stringify([name, queue, argument, texts.lengths]), texts };
}

export function encodeCommand(
  kind: "other" | "adds",
  callerMs: number,
  calls: readonly EncodedCall[],
): Uint8Array {
  const json = borrowUtf8(`[${calls.map((call) => call.json).join()}]`);
  let at = headerBytes + json.length;
  const body = new Uint8Array(calls.reduce((bytes, { texts }) => bytes + (texts?.bytes ?? 0), at));
  const view = viewOf(body);
  view.setUint16(0, magic);
  view.setUint8(2, version);
  view.setUint8(3, kinds.indexOf(kind));
  view.setUint32(4, json.length);
  view.setFloat64(8, callerMs);
  body.set(json, headerBytes);
  for (const { texts } of calls)
    for (const text of texts?.texts ?? []) {
      if (typeof text === "string") at += encoder.encodeInto(text, body.subarray(at)).written;
      else {
        body.set(text, at);
        at += text.length;
      }
    }
  return body;
}
