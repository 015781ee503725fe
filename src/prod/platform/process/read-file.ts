import * as fs from "node:fs";

/**
 * Reads a small file. Anything but a regular file is rejected before it is opened, because a device may never
 * end and a pipe may block forever. A file that grows, or reports no size, is read only until it exceeds the
 * limit.
 * @throws the file system's error, or Error if it is not a regular file or is larger than `bytesMax`.
 */
export function readSmallFile(file: string, bytesMax: number): Buffer {
  const found = fs.statSync(file);
  if (found.isDirectory()) throw new Error("it is a directory");
  if (!found.isFile()) throw new Error("it is not a regular file");
  const at = fs.openSync(file, "r");
  try {
    const { size } = fs.fstatSync(at);
    if (size > bytesMax) throw tooLarge(`${size}`, bytesMax);
    const bytes = Buffer.alloc(bytesMax + 1);
    let filled = 0;
    for (let more = -1; more !== 0 && filled < bytes.length; filled += more)
      more = fs.readSync(at, bytes, filled, bytes.length - filled, null);
    if (filled > bytesMax) throw tooLarge(`more than ${bytesMax}`, bytesMax);
    return bytes.subarray(0, filled);
  } finally {
    fs.closeSync(at);
  }
}

/**
 * The names in a directory; none if it does not exist.
 * @param unreadable the result for a directory that cannot be listed. By default it counts as empty, and the
 * error is reported when a server opens it.
 */
export function namesIn(
  directory: string,
  unreadable: (error: NodeJS.ErrnoException) => readonly string[] = () => [],
): readonly string[] {
  try {
    return fs.readdirSync(directory);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === "ENOENT" || code === "ENOTDIR" ? [] : unreadable(error as NodeJS.ErrnoException);
  }
}

function tooLarge(has: string, bytesMax: number): Error {
  return new Error(`it has ${has} bytes, and the limit is ${bytesMax}`);
}

/** Explains to the user why a file cannot be read. */
export function whyUnreadable({ code, message, path }: NodeJS.ErrnoException): string {
  switch (code) {
    case "ENOENT":
      // The cluster guide uses ${DL_HOME}/distributedlog-service/... and assumes that DL_HOME is set.
      return `there is no such file${path?.startsWith("/distributedlog-service/") ? "; DL_HOME is not set: export DL_HOME=$PWD" : ""}`;
    case "EISDIR":
      return "it is a directory";
    case "EACCES":
      return "permission denied";
    default:
      return message;
  }
}
