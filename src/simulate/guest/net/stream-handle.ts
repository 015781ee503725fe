import { realBinding } from "../internals.ts";

export interface Request {
  oncomplete?(status: number, ...details: unknown[]): void;
}

type StateField = "kReadBytesOrError" | "kArrayBufferOffset" | "kBytesWritten" | "kLastWriteWasAsync";
/** Node reads the results of a call from this array. */
const { streamBaseState: state, ...fields } = realBinding<
  { streamBaseState: Int32Array; kLastWriteErr?: number } & Record<StateField, number>
>("stream_wrap");

const { WriteWrap } = realBinding<{ WriteWrap: new () => Request }>("stream_wrap");

/** How Node's JavaScript reads and writes a handle, whether TCP or TLS. */
export abstract class StreamHandle {
  bytesRead = 0;
  bytesWritten = 0;
  onread: ((buffer: ArrayBufferLike | undefined) => Uint8Array | undefined) | undefined;
  #userBuffer: Uint8Array | undefined;

  abstract readonly writeQueueSize: number;
  /** @param request null if Node.js expects a request back when the write blocks. */
  abstract write(request: Request | null, bytes: Uint8Array): unknown;
  abstract shutdown(request: Request): number;
  abstract readStart(): number;
  abstract readStop(): number;
  abstract getAsyncId(): number;

  useUserBuffer(buffer: Uint8Array): void {
    this.#userBuffer = buffer;
  }

  writeBuffer(request: Request | null, bytes: Uint8Array): unknown {
    // The caller may reuse its buffer as soon as the write has completed.
    return this.write(request, new Uint8Array(bytes));
  }

  writeUtf8String(request: Request | null, text: string): unknown {
    return this.write(request, Buffer.from(text));
  }

  writeLatin1String(request: Request | null, text: string): unknown {
    return this.write(request, Buffer.from(text, "latin1"));
  }

  writeAsciiString(request: Request | null, text: string): unknown {
    return this.writeLatin1String(request, text);
  }

  writeUcs2String(request: Request | null, text: string): unknown {
    return this.write(request, Buffer.from(text, "ucs2"));
  }

  /** @param chunks unless they are all buffers, each is followed by its encoding. */
  writev(request: Request | null, chunks: readonly (Uint8Array | string)[], areBuffers: boolean): unknown {
    const pieces: Uint8Array[] = [];
    for (let at = 0; at < chunks.length; at += areBuffers ? 1 : 2) {
      const chunk = chunks[at] as Uint8Array | string;
      if (chunk.length === 0) continue;
      pieces.push(typeof chunk === "string" ? Buffer.from(chunk, chunks[at + 1] as BufferEncoding) : chunk);
    }
    const isOwnCopy = pieces.length === 1 && typeof chunks[0] === "string" && chunks[0] !== "";
    return this.write(request, isOwnCopy ? (pieces[0] as Uint8Array) : Buffer.concat(pieces));
  }

  /** @returns the bytes that did not fit into the user's buffer. */
  protected emitBytes(bytes: Uint8Array): Uint8Array | undefined {
    const into = this.#userBuffer;
    const length = Math.min(bytes.length, into?.length ?? bytes.length);
    into?.set(bytes.subarray(0, length));
    this.bytesRead += length;
    state[fields.kReadBytesOrError] = length;
    state[fields.kArrayBufferOffset] = bytes.byteOffset;
    this.#userBuffer = this.onread?.(bytes.buffer) ?? into;
    return length < bytes.length ? bytes.subarray(length) : undefined;
  }

  /** Reports the end of the stream, or an error. */
  protected emitStatus(status: number): void {
    state[fields.kReadBytesOrError] = status;
    this.onread?.(undefined);
  }

  /** The result of a `write` that has completed. */
  protected completedWrite(bytes: Uint8Array): number {
    state[fields.kBytesWritten] = bytes.length;
    state[fields.kLastWriteWasAsync] = 0;
    return 0;
  }

  /** The result of a `write` that completes later. @param keep receives the function that completes it. */
  protected blockedWrite(
    given: Request | null,
    bytes: Uint8Array,
    keep: (done: (status: number) => void) => void,
  ): unknown {
    const request: Request = given ?? ({ writeStatus: null } as Request);
    keep((status) => request.oncomplete?.(status));
    state[fields.kBytesWritten] = bytes.length;
    state[fields.kLastWriteWasAsync] = 1;
    if (fields.kLastWriteErr !== undefined) state[fields.kLastWriteErr] = 0;
    return given === null ? request : 0;
  }
}

/** What a call of `onread` delivers: bytes, or a status. */
export function lastRead(buffer: ArrayBufferLike | undefined): Uint8Array | number {
  const length = state[fields.kReadBytesOrError] as number;
  return buffer === undefined ? length : new Uint8Array(buffer, state[fields.kArrayBufferOffset], length);
}

/** Writes to a simulated or native handle. `done` may be called at once. */
export function writeTo(handle: StreamHandle, bytes: Uint8Array, done: (status: number) => void): void {
  const request = Object.assign(handle instanceof StreamHandle ? {} : new WriteWrap(), { oncomplete: done });
  const status = handle.writeBuffer(request, bytes) as number;
  if (status !== 0 || state[fields.kLastWriteWasAsync] === 0) done(status);
}
