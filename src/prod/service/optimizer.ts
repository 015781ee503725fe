import * as v8 from "node:v8";

/**
 * Makes V8 optimize a function after about a seventh of the usual number of calls. A write runs hundreds of
 * small functions once each, so a server with one request in flight is otherwise slow for a long time.
 * The extra compilation, on background threads, is repaid within the first 2,000 appends.
 * Later versions of Node.js have other compiler tiers, and do not know this flag.
 */
export function optimizeSooner(): void {
  if (process.versions.v8.startsWith("11.")) v8.setFlagsFromString("--interrupt-budget=10000");
}
