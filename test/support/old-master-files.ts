import * as fs from "node:fs";
import * as path from "node:path";
import { gunzipSync } from "node:zlib";

interface Recorded {
  /** Plain text, by path. */
  readonly texts: { readonly [file: string]: string };
  /** Gzipped and Base64-encoded, by path. */
  readonly packed: { readonly [file: string]: string };
}

/** Writes the store that a RocketMQ 5.3.3 master left behind: its `commitlog` and `config` folders. */
export function writeOldMaster(directory: string): void {
  const golden = new URL("../golden/rocketmq/old-master.json", import.meta.url);
  const { texts, packed } = JSON.parse(fs.readFileSync(golden, "utf8")) as Recorded;
  const write = (file: string, content: string | Uint8Array): void => {
    fs.mkdirSync(path.dirname(path.join(directory, file)), { recursive: true });
    fs.writeFileSync(path.join(directory, file), content);
  };
  for (const [file, text] of Object.entries(texts)) write(file, text);
  for (const [file, bytes] of Object.entries(packed)) write(file, gunzipSync(Buffer.from(bytes, "base64")));
}
