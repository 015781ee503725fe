import * as os from "node:os";

/**
 * Whether a system call failed because the disk is full or a quota is exhausted. Node.js has no name for
 * EDQUOT, so we also compare the error number.
 */
export function isOutOfSpace({ code, errno }: NodeJS.ErrnoException): boolean {
  return code === "ENOSPC" || code === "EDQUOT" || errno === -os.constants.errno.EDQUOT;
}

/** The message for a failed system call. Node.js reports EDQUOT as "Unknown system error -122". */
export function hostMessage(error: NodeJS.ErrnoException): string {
  const { message, errno, syscall, path } = error;
  if (errno !== -os.constants.errno.EDQUOT) return message;
  const where = path === undefined ? "" : ` '${path}'`;
  return `EDQUOT: disk quota exceeded${syscall === undefined ? "" : `, ${syscall}`}${where}`;
}
