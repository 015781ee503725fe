/** The handles under `net.Socket` and `net.Server`, with the methods that libuv's have. */
import { second } from "../../../core/base/units.ts";
import type { Listener } from "../../../core/io/network.ts";
import type { GuestFiles } from "../files/binding.ts";
import { type Binding, errno } from "../internals.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { Ports, socketAddress } from "./ports.ts";
import type { KeepAlive, SocketAddress, SocketError, TcpStream } from "./stream.ts";
import { type Request, StreamHandle } from "./stream-handle.ts";

/** What all handles of one process share. */
interface Kernel {
  readonly guest: GuestProcess;
  readonly ports: Ports;
  handles: number;
}

const statusOf = (error: SocketError | undefined): number => (error === undefined ? 0 : errno(error));

/** The interval and the count are those that Node.js sets. */
const noKeepAlive: KeepAlive = { idle: 0, interval: second, count: 10, userTimeout: 0 };

/** For the simulator's own servers, which set options that Node.js does not offer. */
export function setKeepAlive(socket: object, options: KeepAlive): void {
  (socket as { readonly _handle: TcpHandle | null })._handle?.setKeepAliveOptions(options);
}

class TcpHandle extends StreamHandle {
  writeQueueSize = 0;
  onconnection: ((status: number, handle: TcpHandle) => void) | undefined;
  // These are private at run time too, because programs print their sockets.
  readonly #kernel: Kernel;
  readonly #id: number;
  #local: SocketAddress | undefined;
  #remote: SocketAddress | undefined;
  #stream: TcpStream | undefined;
  #listener: Listener | undefined;
  #onConnected: ((status: number) => void) | undefined;
  #onWritten: ((status: number) => void) | undefined;
  #deliverInScope: () => void = () => undefined;
  #unread: Uint8Array | undefined;
  #keepAlive = noKeepAlive;
  #isReading = false;
  #isReferenced = true;
  #isClosed = false;
  #keepsProcessAlive = false;

  constructor(kernel: Kernel) {
    super();
    this.#kernel = kernel;
    this.#id = ++kernel.handles;
  }

  bind(address: string, port: number): number {
    const { ports } = this.#kernel;
    if (!ports.isLocal(address)) return errno("EADDRNOTAVAIL");
    this.#local = socketAddress(address, port || ports.freePort());
    return 0;
  }

  bind6(address: string, port: number): number {
    return this.bind(address, port);
  }

  listen(): number {
    const { ports, guest } = this.#kernel;
    this.#local ??= socketAddress("0.0.0.0", ports.freePort());
    if (ports.isTaken(this.#local)) return errno("EADDRINUSE");
    if (!guest.alive) return 0;
    const accept = guest.scoped((stream: TcpStream, remote: SocketAddress) => {
      const handle: TcpHandle = Reflect.construct(this.constructor, []);
      handle.#attach(stream, remote);
      this.onconnection?.(0, handle);
    });
    this.#listener = ports.listen(this.#local, accept);
    this.#update();
    return 0;
  }

  connect(request: Request, address: string, port: number): number {
    const { ports, guest } = this.#kernel;
    if (!guest.alive) return 0;
    const remote = socketAddress(address, port);
    this.#onConnected = guest.scoped((status) => request.oncomplete?.(status, this, request, true, true));
    this.#attach(ports.connect(remote, this.#local?.port), remote);
    return 0;
  }

  connect6(request: Request, address: string, port: number): number {
    return this.connect(request, address, port);
  }

  readStart(): number {
    this.#isReading = true;
    this.#update();
    if (this.#unread !== undefined || this.#stream?.isReadable)
      this.#kernel.guest.later(0, this.#deliverInScope);
    return 0;
  }

  readStop(): number {
    this.#isReading = false;
    this.#update();
    return 0;
  }

  shutdown(request: Request): number {
    this.#stream?.shutDown();
    this.#kernel.guest.later(0, () => request.oncomplete?.(0));
    return 0;
  }

  close(done?: () => void): void {
    this.#close("close", done);
  }

  reset(done?: () => void): number {
    this.#close("reset", done);
    return 0;
  }

  getsockname(into: object): number {
    Object.assign(into, this.#local);
    return 0;
  }

  getpeername(into: object): number {
    Object.assign(into, this.#remote);
    return this.#remote === undefined ? errno("ENOTCONN") : 0;
  }

  setKeepAlive(isEnabled: boolean, seconds = 0): number {
    const idle = isEnabled ? seconds * second : 0;
    // HTTP agents set it again after every request.
    if (idle !== this.#keepAlive.idle) this.setKeepAliveOptions({ ...noKeepAlive, idle });
    return 0;
  }

  setKeepAliveOptions(options: KeepAlive): void {
    this.#keepAlive = options;
    this.#stream?.keepAlive(options);
  }

  ref(): void {
    this.#isReferenced = true;
    this.#update();
  }

  unref(): void {
    this.#isReferenced = false;
    this.#update();
  }

  hasRef(): boolean {
    return this.#isReferenced;
  }

  open(): never {
    return this.#kernel.guest.refuse("a socket from a file descriptor");
  }

  /** Far from the ids that Node's JavaScript assigns. */
  getAsyncId(): number {
    return 1e9 + this.#id;
  }

  #attach(stream: TcpStream, remote: SocketAddress): void {
    this.#stream = stream;
    this.#local = stream.local;
    this.#remote = remote;
    this.#deliverInScope = this.#kernel.guest.scoped(() => this.#deliver());
    stream.events = {
      connected: (error) => this.#connected(statusOf(error)),
      readable: this.#deliverInScope,
      drained: (error) => this.#written(statusOf(error)),
    };
    stream.keepAlive(this.#keepAlive);
    this.#update();
  }

  #connected(status: number): void {
    const done = this.#onConnected;
    this.#onConnected = undefined;
    this.#update();
    done?.(status);
  }

  #deliver(): void {
    while (this.#isReading && !this.#isClosed) {
      const next = this.#unread ?? this.#stream?.read();
      if (next === undefined) return;
      this.#unread = undefined;
      if (typeof next === "string") {
        this.readStop();
        this.emitStatus(errno(next));
      } else this.#unread = this.emitBytes(next);
    }
  }

  write(request: Request | null, bytes: Uint8Array): unknown {
    const { guest } = this.#kernel;
    if (this.#stream === undefined || this.#stream.isLost) return errno("EPIPE");
    guest.http2.activity += 1;
    this.bytesWritten += bytes.length;
    if (this.#stream.write(bytes)) return this.completedWrite(bytes);
    return this.blockedWrite(request, bytes, (done) => {
      // A TLS handshake may follow a plain write that is still blocked.
      const earlier = this.#onWritten;
      this.writeQueueSize += bytes.length;
      this.#onWritten = guest.scoped((status) => {
        earlier?.(status);
        done(status);
      });
      this.#update();
    });
  }

  #written(status: number): void {
    const done = this.#onWritten;
    this.#onWritten = undefined;
    this.writeQueueSize = 0;
    this.#update();
    done?.(status);
  }

  #close(how: "close" | "reset", done: (() => void) | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#listener?.close();
    this.#stream?.close(how);
    this.#update();
    this.#kernel.guest.later(0, () => {
      this.#connected(errno("ECANCELED"));
      this.#written(errno("ECANCELED"));
      done?.();
    });
  }

  /** As in libuv, a request keeps the process alive, and so does a referenced handle that listens or reads. */
  #update(): void {
    const isActive = this.#isReferenced && (this.#isReading || this.#listener !== undefined);
    const keeps = !this.#isClosed && (isActive || (this.#onConnected ?? this.#onWritten) !== undefined);
    if (keeps === this.#keepsProcessAlive) return;
    this.#keepsProcessAlive = keeps;
    if (keeps) this.#kernel.guest.ref();
    else this.#kernel.guest.unref();
  }
}

for (const option of ["setNoDelay", "setTypeOfService", "getTypeOfService", "getProviderType", "fchmod"])
  Object.defineProperty(TcpHandle.prototype, option, { value: () => 0 });

/** A Unix socket is a loopback port beyond those of TCP, with a file for a name. */
const unixPorts = 65_536;

export function socketBindings(
  guest: GuestProcess,
  socketFiles: GuestFiles["socketFiles"],
): { readonly tcp_wrap: Binding; readonly pipe_wrap: Binding } {
  const kernel: Kernel = { guest, ports: new Ports(guest), handles: 0 };
  guest.atExit.push(() => kernel.ports.onExit());

  class TCP extends TcpHandle {
    constructor() {
      super(kernel);
    }
  }

  class Pipe extends TcpHandle {
    #path: string | undefined;

    constructor() {
      super(kernel);
      Object.assign(this, { getsockname: undefined, getpeername: undefined });
    }

    override bind(path: string): number {
      // A file from an earlier start must not lead to one of this start's sockets.
      const port = unixPorts * guest.host.process.life + kernel.handles;
      const status = socketFiles.create(path, port);
      if (status !== 0) return status;
      this.#path = path;
      return super.bind("127.0.0.1", port);
    }

    override connect(request: Request, path: string): number {
      const port = socketFiles.portOf(path);
      return port === undefined ? errno("ENOENT") : super.connect(request, "127.0.0.1", port);
    }

    override close(done?: () => void): void {
      if (this.#path !== undefined) socketFiles.remove(this.#path);
      this.#path = undefined;
      super.close(done);
    }
  }

  return { tcp_wrap: { TCP, TCPConnectWrap: class {} }, pipe_wrap: { Pipe, PipeConnectWrap: class {} } };
}
