import { readdirSync, readFileSync } from "node:fs";

const folder = new URL("../../../golden/zookeeper/", import.meta.url);

export const recordings: readonly string[] = readdirSync(folder).map((file) => file.replace(/\.txt$/, ""));

/** The lines of a recording. */
export function linesOf(name: string): readonly string[] {
  return readFileSync(new URL(`${name}.txt`, folder), "utf8").split("\n");
}

export interface RecordedFrame {
  /** Without its length prefix. */
  readonly frame: Uint8Array;
  readonly byServer: boolean;
  /** Whether the frame is a connect request or its response. */
  readonly isFirst: boolean;
}

/** Every complete frame of all recordings. */
export function recordedFrames(): readonly RecordedFrame[] {
  return recordings.flatMap((name) => {
    const greeted = new Set<string>();
    const found: RecordedFrame[] = [];
    for (const line of linesOf(name)) {
      const [, conn = "", dir = "", hex = ""] = /^\d+ (\d+)([<>])([0-9a-f]{16,})$/.exec(line) ?? [];
      if (hex === "") continue;
      const frame = new Uint8Array(Buffer.from(hex.slice(8), "hex"));
      if (frame.length !== Number.parseInt(hex.slice(0, 8), 16)) continue;
      found.push({ frame, byServer: dir === "<", isFirst: !greeted.has(conn + dir) });
      greeted.add(conn + dir);
    }
    return found;
  });
}
