import type * as net from "node:net";
import {
  type ConnectionInjector,
  type handleUnaryCall,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServiceDefinition,
  status,
} from "@grpc/grpc-js";
import { joinPieces } from "../../../core/base/bytes.ts";
import type { CloseReason } from "../../../core/io/network.ts";
import type { Turns } from "../../platform/process/turn.ts";
import type { IncomingBudget } from "../../platform/wire/frame-socket.ts";
import { bufferLimits, type Duplex, FrameStream } from "../../platform/wire/frame-stream.ts";
import type { Accept, PortSecurity } from "../../platform/wire/port-security.ts";
import { addReportService } from "../status/report-service.ts";
import { GrpcAcceptor, type GrpcClients, limitUnsentBytes } from "./grpc-acceptor.ts";
import { serverOptions } from "./grpc-options.ts";
import { IncomingCalls } from "./incoming-calls.ts";
import { type Frames, loadHealthService, loadLogService } from "./proto.ts";

/** How long calls and connections may take to end when the port closes. */
const shutdownMsMax = 300;
/** A call that holds buffered input is cancelled if none of it is consumed for this long. */
const stallMsMax = 60_000;
const sweepEveryMs = 5_000;

export type Handlers = { readonly [method: string]: (...call: never[]) => void };
type AnyCall = ServerDuplexStream<Frames, Frames>;

/** The plain methods of the `Log` service, and its client connections. */
export interface GrpcService extends GrpcClients {
  readonly handlers: Handlers;
  /** The status that `grpc.health.v1.Health` reports. */
  isReady(): boolean;
}

export interface GrpcPortOptions {
  readonly turns: Turns;
  /** Without it the plain methods return `UNIMPLEMENTED`, and connections are not counted. */
  readonly service: GrpcService | undefined;
  readonly report?: (() => string) | undefined;
  readonly security: PortSecurity;
  readonly accept: Accept;
  /** The memory budget for input that has been received but not consumed. */
  readonly incoming: IncomingBudget;
  /** Called when a connection exceeds the connection limit. */
  onLimitExceeded(from: string): void;
}

/**
 * The `Log` service for tools and other languages: plain methods, and `Session`, which tunnels a client's
 * frames.
 */
export class GrpcPort {
  private readonly options: GrpcPortOptions;
  private readonly server: Server;
  private readonly injector: ConnectionInjector;
  private readonly acceptor: GrpcAcceptor;
  private readonly sweeps: NodeJS.Timeout;
  private readonly streams = new Set<FrameStream>();

  constructor(options: GrpcPortOptions) {
    this.options = options;
    const { security, service, onLimitExceeded } = options;
    const incoming = new IncomingCalls(options.incoming, () => performance.now());
    this.sweeps = setInterval(() => incoming.sweep(stallMsMax), sweepEveryMs).unref();
    this.acceptor = new GrpcAcceptor({ security, incoming, clients: service, onLimitExceeded });
    this.server = new Server({ ...serverOptions, interceptors: [this.acceptor.interceptor] });
    const log = loadLogService();
    this.server.addService(log, {
      ...this.metered(log, service?.handlers ?? {}),
      Session: (call: AnyCall) => this.serve(call),
    });
    if (service !== undefined) this.server.addService(loadHealthService(), { Check: healthOf(service) });
    if (options.report !== undefined) addReportService(this.server, options.report);
    // TLS is terminated before this point, so gRPC sees plaintext.
    this.injector = this.server.createConnectionInjector(ServerCredentials.createInsecure());
    this.acceptor.attach(this.server);
    limitUnsentBytes(this.server);
  }

  /** A connection that opens with the HTTP/2 preface. */
  inject(socket: net.Socket): void {
    this.acceptor.accept(socket, (entered) => this.injector.injectConnection(entered));
  }

  /**
   * Closes every stream gracefully, then forces the rest. gRPC would otherwise wait for open streams forever.
   */
  close(): void {
    clearInterval(this.sweeps);
    for (const stream of [...this.streams]) stream.close();
    this.injector.drain(shutdownMsMax);
    const force = setTimeout(() => this.server.forceShutdown(), shutdownMsMax);
    this.server.tryShutdown(() => clearTimeout(force));
  }

  private serve(call: AnyCall): void {
    const { turns, security, accept } = this.options;
    const from = call.getPeer();
    const { incoming } = this.acceptor;
    const stream = new FrameStream(turns, bufferLimits.client);
    const onEnd = (reason: CloseReason): void => {
      this.streams.delete(stream);
      stream.finish(reason);
    };
    this.streams.add(stream);
    call.sendMetadata(new Metadata());
    turns.enter();
    const duplex = callDuplex(call, () => this.streams.delete(stream));
    const events = security.admit(from, "client", stream, accept);
    // The node may have closed it immediately, because of its connection limit.
    if (stream.isEnded) return duplex.end();
    stream.attach(duplex, events);
    stream.start();
    call.on("data", (frames: Frames) => {
      incoming?.taken();
      for (const frame of frames) stream.receive(frame);
    });
    call.on("end", () => {
      onEnd("closed");
      call.end();
    });
    call.on("cancelled", () => onEnd("reset"));
    call.on("error", () => onEnd("protocol"));
  }

  /**
   * Wraps the client-streaming methods, so that each message is charged until its handler has consumed it.
   */
  private metered(service: ServiceDefinition, handlers: Handlers): Handlers {
    const entries = Object.entries(handlers).map(([name, handler]) => {
      if (service[name]?.requestStream !== true) return [name, handler] as const;
      const call = (request: AnyCall): void => {
        const { incoming } = this.acceptor;
        // The handler emits this event, because a message that it has only queued still uses memory.
        request.on("taken", () => incoming?.taken());
        disableReadAhead(request);
        handler(request as never);
      };
      return [name, call] as const;
    });
    return Object.fromEntries(entries);
  }
}

/** The empty service name means the whole node. */
function healthOf(service: GrpcService): handleUnaryCall<{ readonly service: string }, object> {
  return ({ request }, done) => {
    if (request.service !== "" && request.service !== "quorumlog.v1.Log")
      return done({ code: status.NOT_FOUND, details: "this node has no such service" });
    done(null, { status: service.isReady() ? "SERVING" : "NOT_SERVING" });
  };
}

/** grpc-js reads ahead 16 messages of up to 4 MiB each, and has no option to change that. */
function disableReadAhead(call: AnyCall): void {
  const { _readableState: state } = call as unknown as { _readableState: { highWaterMark: number } };
  state.highWaterMark = 1;
}

function callDuplex(call: AnyCall, onEnd: () => void): Duplex {
  return {
    write: (frames, done) =>
      call.write(
        frames.map(({ first, rest }) => joinPieces(first, rest)),
        done,
      ),
    end: () => {
      onEnd();
      call.end();
    },
    cancel: () => {
      onEnd();
      call.emit("error", { code: status.INVALID_ARGUMENT, details: "the frames violate the protocol" });
    },
  };
}
