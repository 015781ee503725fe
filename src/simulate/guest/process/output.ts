import { StringDecoder } from "node:string_decoder";

/** A longer line is split. */
const pendingCharsMax = 64 * 1_024;

/** Splits what a process prints on one stream into lines. */
export class LineSplitter {
  private readonly decoder = new StringDecoder("utf8");
  private readonly onLine: (line: string) => void;
  private pending = "";

  constructor(onLine: (line: string) => void) {
    this.onLine = onLine;
  }

  write(chunk: Uint8Array | string): void {
    const text = typeof chunk === "string" ? chunk : this.decoder.write(chunk as Buffer);
    const lines = (this.pending + text).split("\n");
    this.pending = lines.pop() ?? "";
    for (const line of lines) this.onLine(line);
    if (this.pending.length > pendingCharsMax) this.flush();
  }

  flush(): void {
    if (this.pending !== "") this.onLine(this.pending);
    this.pending = "";
  }
}
