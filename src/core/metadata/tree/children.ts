import type { ByteWriter } from "../../base/bytes.ts";
import { childOf } from "../path.ts";
import type { Hierarchy } from "./hierarchy.ts";
import { decodePath, nameSpan } from "./path-bytes.ts";
import { noSlot, type PathTable } from "./path-table.ts";

/** The names of a znode's children, in no particular order. Valid until the tree changes. */
export class Children implements Iterable<string> {
  readonly size: number;
  private readonly paths: PathTable;
  private readonly hierarchy: Hierarchy;
  private readonly parent: string;
  private readonly slot: number;

  constructor(paths: PathTable, hierarchy: Hierarchy, parent: string) {
    this.paths = paths;
    this.hierarchy = hierarchy;
    this.parent = parent;
    this.slot = paths.findText(parent);
    this.size = this.slot === noSlot ? 0 : hierarchy.childCount(this.slot);
  }

  has(name: string): boolean {
    const child = this.paths.findText(childOf(this.parent, name));
    return this.size > 0 && child !== noSlot && this.hierarchy.parentOf(child) === this.slot;
  }

  *[Symbol.iterator](): Iterator<string> {
    for (let left = this.size, child = this.first; left > 0; left--) {
      yield decodePath(nameSpan(this.paths.pathOf(child)));
      child = this.hierarchy.nextSibling(child);
    }
  }

  /** Writes the names as a Jute vector, without decoding them. @returns false if they do not fit. */
  put(w: ByteWriter, bytesMax: number): boolean {
    w.u32(this.size);
    for (let left = this.size, child = this.first; left > 0; left--) {
      const { bytes, start, end } = nameSpan(this.paths.pathOf(child));
      w.u32(end - start).raw(bytes, start, end);
      if (w.position > bytesMax) return false;
      child = this.hierarchy.nextSibling(child);
    }
    return true;
  }

  private get first(): number {
    return this.size === 0 ? noSlot : this.hierarchy.firstChildOf(this.slot);
  }
}
