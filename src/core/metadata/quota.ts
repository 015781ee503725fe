import { ByteReader } from "../base/bytes.ts";
import { operations } from "./codes.ts";
import { readWrite, type Write } from "./write.ts";

const quotaRoot = "/zookeeper/quota/";
/** A request begins with its xid and type; in every write but a multi the length of its path follows. */
const recordAt = 8;
const pathAt = 12;

/**
 * Whether a write request sets a hard quota, as `setquota -N` and `-B` do. Quotas are not enforced, so the server refuses
 * it instead of letting an operator believe in a limit. It does so before the log: entries of earlier versions replay
 * unchanged. Soft quotas are accepted, because ZooKeeper only logs when one is exceeded.
 * @throws LogError malformed-frame.
 */
export function setsHardQuota(type: number, frame: Uint8Array): boolean {
  if (type !== operations.multi)
    for (let at = 0; at < quotaRoot.length; at++)
      if (frame[pathAt + at] !== quotaRoot.charCodeAt(at)) return false;
  return hasHardLimit(readWrite(type, new ByteReader(frame, recordAt), true));
}

function hasHardLimit(write: Write): boolean {
  if (write.op === "multi") return write.parts.some(hasHardLimit);
  return "data" in write && write.path !== null && setsHardLimit(write.path, write.data);
}

/** The data is `count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=3`, where -1 is no limit. */
export function setsHardLimit(path: string, data: Uint8Array | null): boolean {
  if (data === null || !path.startsWith(quotaRoot) || !path.endsWith("/zookeeper_limits")) return false;
  return /(?:byte|count)HardLimit=\d/.test(new TextDecoder().decode(data));
}
