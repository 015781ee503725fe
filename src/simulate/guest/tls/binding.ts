import type { Guest } from "../guest.ts";
import type { Binding } from "../internals.ts";
import { StreamHandle } from "../net/stream-handle.ts";
import { wrappedSocket } from "../net/wrapped-socket.ts";
import type { SecureContext } from "./secure-context.ts";
import { TlsHandle } from "./tls-handle.ts";

export function tlsBinding(guest: Guest): Binding {
  // Node adds methods to the prototype, so each process needs its own.
  class TLSWrap extends TlsHandle {}
  const wrap = (parent: StreamHandle, context: SecureContext, isServer: boolean): TLSWrap =>
    new TLSWrap(guest, parent, context, isServer);
  return { TLSWrap, wrap };
}

/** Adapts `node:tls` to the simulated handles. */
export function patchTls(exports: Binding, guest: Guest): void {
  const TLSSocket = exports["TLSSocket"] as { prototype: { _wrapHandle(...args: unknown[]): unknown } };
  const { _wrapHandle: wrapHandle } = TLSSocket.prototype;
  // It asserts that the handle is native. HTTP must not believe that, or it would pass the handle to native code.
  TLSSocket.prototype._wrapHandle = function (...args) {
    Reflect.set(StreamHandle.prototype, "isStreamBase", true);
    try {
      return wrapHandle.apply(this, args);
    } finally {
      Reflect.set(StreamHandle.prototype, "isStreamBase", false);
    }
  };
  // gRPC tests the class of an HTTP/2 session's socket before it reads the peer's certificate.
  Object.defineProperty(TLSSocket, Symbol.hasInstance, {
    value(this: unknown, socket: unknown) {
      return Function.prototype[Symbol.hasInstance].call(this, Object(socket)[wrappedSocket] ?? socket);
    },
  });
  // A project's certificates are not issued for the names of simulated hosts.
  exports["checkServerIdentity"] = guest.realm.own(() => undefined);
}
