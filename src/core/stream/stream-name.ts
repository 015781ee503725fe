import { LogError } from "../base/errors.ts";
import { isPath } from "../io/znode-path.ts";
import { StreamFault } from "./fault.ts";

/** The default partition: the child of a stream's znode that holds its metadata. */
export const partition = "<default>";
/**
 * The limit for streams that another tool created. It keeps every request to a metadata server far below its
 * size limit.
 */
const existingNameLengthMax = 4_096;

/** Whether a new stream may have this name. */
export function isStreamName(name: string): boolean {
  if (!canExist(name) || name.length > 512 || /^[.<]|\s/.test(name)) return false;
  // It would be created inside the metadata of another stream.
  return !name.split("/").includes(partition);
}

/** Less strict than `isStreamName`, because DistributedLog's tools accept more names. */
function canExist(name: unknown): boolean {
  return (
    typeof name === "string" && name !== "" && name.length <= existingNameLengthMax && isPath(`/${name}`)
  );
}

/** Every record is checked, and most go to the same stream as the previous one. */
let lastValidName = "stream";

/** @returns why no stream can have this name; undefined if one can. */
export function nameFault(name: string): StreamFault | undefined {
  if (name === lastValidName) return undefined;
  if (!canExist(name)) return new StreamFault("bad-arguments", invalidName(name));
  lastValidName = name;
  return undefined;
}

/** @throws LogError bad-configuration unless a new stream may have this name. */
export function checkNewName(name: string): void {
  if (!isStreamName(name)) throw new LogError("bad-configuration", invalidName(name));
}

function invalidName(name: unknown): string {
  const shown =
    typeof name === "string" ? JSON.stringify(name.slice(0, 100)) : `a value of type ${typeof name}`;
  const rule =
    'Use 1 to 512 characters without spaces, control characters or emoji, not starting with "." or "<"';
  return `invalid stream name: ${shown}. ${rule}; no part between slashes may be empty, ".", ".." or "${partition}".`;
}
