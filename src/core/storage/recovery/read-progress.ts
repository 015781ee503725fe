import type { FilePosition } from "../format/format.ts";
import type { LogFiles } from "../log-files.ts";

/** Receives the number of bytes read so far and the total to read. */
export type ProgressListener = (readBytes: number, bytes: number) => void;

/** Tracks how much of a log recovery has read. */
export class ReadProgress {
  private readonly files: LogFiles;
  private readonly onProgress: ProgressListener;
  private readonly bytes: number;
  /** Bytes read before the current segment. */
  private passedBytes: number;
  private segment: number;

  /** @param start where reading starts. */
  constructor(files: LogFiles, start: FilePosition, onProgress: ProgressListener) {
    this.files = files;
    this.onProgress = onProgress;
    this.segment = start.segment;
    this.passedBytes = -start.offset;
    let bytes = -start.offset;
    for (const { number, size } of files.segments.values()) if (number >= start.segment) bytes += size;
    this.bytes = bytes;
  }

  at({ segment, offset }: FilePosition): void {
    for (; this.segment < segment; this.segment++)
      this.passedBytes += this.files.segments.get(this.segment)?.size ?? 0;
    this.onProgress(this.passedBytes + offset, this.bytes);
  }
}
