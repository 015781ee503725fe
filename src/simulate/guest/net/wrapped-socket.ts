import type { Socket } from "node:net";
import { errno } from "../internals.ts";

interface Wrapped extends Socket {
  readonly encrypted?: boolean;
  readonly secureConnecting?: boolean;
  _getpeername?(): object;
  _getsockname?(): object;
}

interface StreamSocket extends Socket {
  readonly stream: Wrapped;
  doWrite(request: unknown, buffers: unknown): number;
  doShutdown(request: unknown): number;
}

/** The key under which a wrapper holds its TLS socket. */
export const wrappedSocket: unique symbol = Symbol("wrappedSocket");

const tlsMembers = [
  ...["encrypted", "secureConnecting", "alpnProtocol", "servername", "authorized", "authorizationError"],
  ...["getCertificate", "getPeerCertificate", "getX509Certificate", "getPeerX509Certificate"],
  ...["getCipher", "getProtocol", "getSession", "isSessionReused"],
];

function forwardTls(wrapper: Socket, socket: Wrapped): void {
  Object.defineProperty(wrapper, wrappedSocket, { value: socket });
  for (const name of tlsMembers) {
    const get = (): unknown => {
      const member = Reflect.get(socket, name);
      return typeof member === "function" ? member.bind(socket) : member;
    };
    Object.defineProperty(wrapper, name, { get });
  }
  if (socket.secureConnecting === true) socket.once("secureConnect", () => wrapper.emit("secureConnect"));
}

/** HTTP/2 wraps a socket whose handle is not native. The wrapper must behave like the socket itself. */
export function forwardingWrapper(Wrapper: new (stream: Wrapped) => StreamSocket): unknown {
  return class extends Wrapper {
    #isShutDown = false;

    constructor(stream: Wrapped) {
      super(stream);
      if (stream.encrypted === true) forwardTls(this, stream);
      if (!stream.connecting) return;
      Object.assign(this, { connecting: true });
      stream.once("connect", () => Object.assign(this, { connecting: false }).emit("connect"));
    }

    override doShutdown(request: unknown): number {
      this.#isShutDown = true;
      return super.doShutdown(request);
    }

    /** A session may still write after its socket was shut down. Node's wrapper would fail an assertion. */
    override doWrite(request: unknown, buffers: unknown): number {
      return this.#isShutDown ? errno("EPIPE") : super.doWrite(request, buffers);
    }

    _getpeername(): object {
      return this.stream._getpeername?.() ?? {};
    }

    _getsockname(): object {
      return this.stream._getsockname?.() ?? {};
    }

    override ref(): this {
      this.stream.ref?.();
      return this;
    }

    override unref(): this {
      this.stream.unref?.();
      return this;
    }
  };
}
