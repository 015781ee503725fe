import { escapeControls } from "../../../prod/platform/process/escape-controls.ts";
import { bytesText } from "../../inspect/diagnose/wording.ts";
import type { Cell, Link, RichCell } from "../../page/api.ts";

const [excerptBytesMax, hexBytesMax] = [160, 32];
/** The characters around a match. */
const [charsBefore, charsAfter] = [40, 100];
const labelCharsMax = 60;
const rounded = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

export const count = (value: number): string => value.toLocaleString("en-US");
export const muted = (text: string): RichCell => ({ text, style: "muted" });
export const timeCell = (time: number | undefined): Cell =>
  time !== undefined && time > 0 && time < 1e14 ? { text: "", time } : "";

export const latestCell = (times: readonly number[]): Cell =>
  timeCell(times.reduce((a, b) => Math.max(a, b), 0));

/** A name that a user has chosen. */
export const named = (name: string, link?: Link): RichCell => ({
  text: escapeControls(name),
  link,
  style: "name",
});

/** A user's text in a column of a listing. */
export const labelCell = (text = "", charsMax: number = labelCharsMax): RichCell =>
  named(text.length > charsMax ? `${text.slice(0, charsMax).toWellFormed()}…` : text);

export const amountCell = (text: string, isEstimate = false): RichCell => ({
  text: isEstimate ? `≈ ${text}` : text,
  style: "number",
});
export const sizeCell = (bytes: number, isEstimate = false): RichCell =>
  amountCell(bytesText(Math.round(bytes)), isEstimate && bytes > 0);
export const rateCell = (perSecond: number): RichCell =>
  amountCell(`${rounded.format(Number(perSecond.toFixed(2)))}/s`);

export const bufferOf = (data: Uint8Array): Buffer => Buffer.from(data.buffer, data.byteOffset, data.length);
const oneLine = (text: string): string => escapeControls(text.replace(/[ \t\r\n]+/g, " "));

/** The start of a user's bytes: as text if they are UTF-8, and otherwise in hex. */
export function dataCell(data: Uint8Array, link?: Link): RichCell {
  const cell = (text: string, bytes: number): RichCell => ({
    text: data.length > bytes ? `${text}…` : text,
    link,
    style: "data",
  });
  try {
    // With `stream`, a character that was cut in two is not an error.
    const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    const text = decoder.decode(data.subarray(0, excerptBytesMax), { stream: data.length > excerptBytesMax });
    if (!text.includes("\0")) return cell(oneLine(text), excerptBytesMax);
  } catch {
    // It is not UTF-8.
  }
  return cell(
    `hex:${bufferOf(data)
      .toString("hex", 0, hexBytesMax)
      .replace(/.{1,8}/g, " $&")}`,
    hexBytesMax,
  );
}

/** The text around a match. */
export function matchCell({ input, index, 0: found }: RegExpExecArray, link: Link): RichCell {
  const end = index + found.length;
  const before =
    (index > charsBefore ? "…" : "") + oneLine(input.slice(Math.max(0, index - charsBefore), index));
  const after = oneLine(input.slice(end, end + charsAfter)) + (end + charsAfter < input.length ? "…" : "");
  const text = before + oneLine(found);
  return { text: text + after, link, style: "data", match: [before.length, text.length] };
}
