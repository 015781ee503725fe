import { kibibyte } from "./units.ts";

const encoder = new TextEncoder();

/** @returns a function that encodes a text in UTF-8. Each of its results is valid only until its next call. */
export function borrowingUtf8(): (text: string) => Uint8Array {
  const scratch = new Uint8Array(12 * kibibyte);
  // For short ASCII text, a loop and a prepared view are faster than TextEncoder and a new view.
  const shortViews = Array.from({ length: 48 }, (_, length) => scratch.subarray(0, length));
  return (text) => {
    const { length } = text;
    if (3 * length > scratch.length) return encoder.encode(text);
    let at = 0;
    if (length < shortViews.length)
      for (; at < length && text.charCodeAt(at) <= 127; at++) scratch[at] = text.charCodeAt(at);
    const written = at === length ? length : encoder.encodeInto(text, scratch).written;
    return shortViews[written] ?? scratch.subarray(0, written);
  };
}

/** V8 keeps an array of up to this many bytes on its heap. */
const shortTextLengthMax = 64;

/** Like `TextEncoder.encode`, which allocates a native buffer even for a few characters. */
export function utf8(text: string): Uint8Array {
  if (text.length > shortTextLengthMax) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code > 127) return encoder.encode(text);
    bytes[at] = code;
  }
  return bytes;
}
