/** What SQLite needs from an operating system. A call that fails throws an error with a `code`, as `node:fs` does. */
export interface System {
  /** The absolute path, without symbolic links. */
  resolve(path: string): string;
  stat(path: string): FileStatus | undefined;
  /** @param flags a combination of `openFlags`. */
  open(path: string, flags: number): SystemFile;
  unlink(path: string): void;
  /** Syncs the directory that contains `path`. */
  syncParent(path: string): void;
  nowMs(): number;
  sleep(ms: number): void;
  fillRandom(bytes: Uint8Array): void;
}

export interface FileStatus {
  readonly ino: number;
  readonly size: number;
}

export interface SystemFile {
  stat(): FileStatus;
  /** @returns the number of bytes read. */
  read(into: Uint8Array, offset: number): number;
  write(bytes: Uint8Array, offset: number): void;
  truncate(length: number): void;
  sync(): void;
  close(): void;
}
