/** Keeps data from controlling the terminal that a command prints to. Files and pipes are not affected. */
import { escapeControlsInLines } from "./escape-controls.ts";

type Write = NodeJS.WriteStream["write"];

/** The original `write` of each guarded stream. */
const guarded = new WeakMap<NodeJS.WriteStream, Write>();
/** Stands for a control character of our own until it is written. Data cannot hold it, because it is random. */
let mark: string | undefined;

/** Escapes every control character but line feeds and tabs in all that is written to the stream, if it is a terminal. */
export function guardTerminal(stream: NodeJS.WriteStream): void {
  if (!stream.isTTY) return;
  mark ??= crypto.randomUUID();
  const marked = new RegExp(`${mark}(..)`, "g");
  const write = stream.write.bind(stream) as (text: string, done: unknown) => boolean;
  // A character may be split between two writes.
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  guarded.set(stream, stream.write.bind(stream));
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    const text = typeof chunk === "string" ? chunk : decoder.decode(chunk, { stream: true });
    return write(
      escapeControlsInLines(text).replace(marked, (_, code) =>
        String.fromCharCode(Number.parseInt(code, 16)),
      ),
      rest.find((argument) => typeof argument === "function"),
    );
  };
  // Otherwise `console.log` would add colours, which would then be escaped.
  stream.getColorDepth = () => 1;
}

/** A control sequence of our own, such as a colour, in the form that passes this stream's guard. */
export function controlSequence(stream: NodeJS.WriteStream, sequence: string): string {
  if (!guarded.has(stream)) return sequence;
  return sequence.replace(/\p{Cc}/gu, (char) => mark + char.charCodeAt(0).toString(16).padStart(2, "0"));
}

/** The stream without its guard, for a library that moves the cursor and prints no data. */
export function unguarded(stream: NodeJS.WriteStream): NodeJS.WriteStream {
  const write = guarded.get(stream);
  return write === undefined ? stream : Object.create(stream, { write: { value: write } });
}
