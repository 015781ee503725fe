import { QuorumlogError } from "../base/errors.ts";
import { DiskFault } from "./disk.ts";
import { MetadataFault } from "./metadata.ts";

/** An expected error, caused by a disk, a peer or stored data. Any other exception is a bug. */
export type Fault = QuorumlogError | DiskFault | MetadataFault;

export function isFault(error: unknown): error is Fault {
  return error instanceof QuorumlogError || error instanceof DiskFault || error instanceof MetadataFault;
}

/** For a `catch` that handles every fault. @throws the error if it is a bug. */
export function asFault(error: unknown): Fault {
  if (isFault(error)) return error;
  throw error;
}

/** For the callback of a task. @throws the error, if there is one and it is a bug. */
export function rethrowBug(error: unknown): asserts error is Fault | undefined {
  if (error !== undefined) asFault(error);
}

/** Whether a call failed only because its own process or client is shutting down. */
export function isShutdown({ code }: Fault): boolean {
  return code === "stopping" || code === "closed" || code === "client-closed";
}
