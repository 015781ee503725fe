import type { SimFile } from "./sim-file.ts";

/** A change of a file that a process has requested. It has had no effect yet. */
export type FileChange = { readonly path: string; readonly file: SimFile } & (
  | { readonly kind: "remove" }
  | { readonly kind: "rename"; readonly to: string }
  | { readonly kind: "truncate"; readonly length: number }
  | {
      readonly kind: "write";
      readonly offset: number;
      readonly length: number;
      readonly parts: readonly Uint8Array[];
    }
);
