/** Access to the private parts of the real Node.js. Loading this module requires `--expose-internals`. */
import { createRequire } from "node:module";

/** A native binding: an object of functions, classes, constants and shared arrays. */
export type Binding = Record<string | symbol, unknown>;

const require = createRequire(import.meta.url);

/** The real instance of one of Node's internal modules. The caller declares the shape that it relies on. */
export function realModule<Exports = Binding>(name: string): Exports {
  return require(name) as Exports;
}

const { internalBinding } = realModule<{ internalBinding(name: string): unknown }>("internal/test/binding");

/** The real instance of a native binding. The caller declares the shape that it relies on. */
export function realBinding<Shape = Binding>(name: string): Shape {
  return internalBinding(name) as Shape;
}

const uv = realBinding<Record<string, number>>("uv");

/** libuv's negative number for an error code such as `ENOENT`. */
export function errno(code: string): number {
  return uv[`UV_${code}`] as number;
}

/** The source text of each of Node's own modules. */
export const nodeSources: Readonly<Record<string, string>> = realBinding<{ natives: Record<string, string> }>(
  "builtins",
).natives;
