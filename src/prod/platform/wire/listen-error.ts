import { LogError } from "../../../core/base/errors.ts";
import type { Address } from "../../../core/io/network.ts";

/** Explanations and advice for listen errors. */
const reasons: { readonly [code: string]: string } = {
  EADDRINUSE: "another process is listening there; stop it, or choose another port",
  EADDRNOTAVAIL: "this machine has no such address; use one of its addresses, or 0.0.0.0 for all of them",
  EACCES: "this user may not listen there; choose a port of 1024 or higher",
  ENOTFOUND: "the host name does not resolve; use a name that does, or an IP address",
};

export function listenError(address: Address, error: NodeJS.ErrnoException): LogError {
  // A malformed address already has its own message.
  if (error instanceof LogError) return error;
  const reason = reasons[error.code ?? ""] ?? error.message;
  return new LogError("unavailable", `cannot listen on ${address}: ${reason}`, { cause: error });
}
