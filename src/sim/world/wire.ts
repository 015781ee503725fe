import { required } from "../../core/base/assert.ts";
import { concatBytes } from "../../core/base/bytes.ts";
import { LogError } from "../../core/base/errors.ts";
import type { Done } from "../../core/base/task.ts";
import type { Address, CloseReason, ConnectionEvents, Listener } from "../../core/io/network.ts";
import type {
  AcceptedEvents,
  OutboundEvents,
  OutboundWire,
  RemoteEnd,
  WireConnection,
  WireListenOptions,
  WireNetwork,
  WireProtocol,
} from "../../core/io/wire.ts";
import { type BytePipe, type PipeEvents, type SendLimits, WireStream } from "../../core/wire/wire-stream.ts";
import type { SimConnection } from "./connection.ts";
import type { NetworkWorld } from "./network.ts";
import type { SimProcess } from "./process.ts";
import { callEvent, eventKinds, turnInput } from "./scheduler.ts";

/** The largest segment. Faults affect whole segments. */
const segmentBytesMax = 64 * 1_024;
/** The range of ephemeral ports. */
const firstFreePort = 49_152;
const freePorts = 65_536 - firstFreePort;
/** A FIN is an empty segment, so it stays in order with the data before it. */
const fin: Uint8Array = new Uint8Array(0);

/**
 * One end of a byte stream for an external wire protocol, over a simulated connection with all its faults.
 */
export class SimPipe implements BytePipe, ConnectionEvents {
  private readonly world: NetworkWorld;
  private connection: SimConnection | undefined;
  private events: PipeEvents | undefined;
  /** Segments that do not fit in the send buffer yet. */
  private waiting: Uint8Array[] = [];
  private finSent = false;
  private finReceived = false;
  /** Incoming data is discarded. */
  private dropping = false;

  constructor(world: NetworkWorld) {
    this.world = world;
  }

  attach(connection: SimConnection, events: PipeEvents): void {
    this.connection = connection;
    this.events = events;
  }

  get isOver(): boolean {
    return this.connection?.ended === true;
  }

  write(pieces: readonly Uint8Array[]): boolean {
    // Not from the pool: a simulated program receives the whole buffer, and may detach it.
    const bytes = concatBytes(pieces);
    for (let at = 0; at < bytes.length; at += segmentBytesMax)
      this.waiting.push(bytes.length <= segmentBytesMax ? bytes : bytes.slice(at, at + segmentBytesMax));
    return this.push();
  }

  end(): void {
    if (this.finSent) return;
    this.finSent = true;
    this.waiting.push(fin);
    this.push();
    this.abandonIfDone();
  }

  close(): void {
    this.dropping = true;
    this.end();
    if (this.isOver) return;
    // The peer may never close: its machine may be off, or it may have forgotten the connection.
    const { scheduler, settings } = this.world;
    const { host } = this.wire;
    const late = callEvent(eventKinds.silence, turnInput, host, 0, () => this.reset());
    scheduler.schedule(scheduler.now + settings["network.timeout"], late);
  }

  reset(): void {
    this.wire.reset();
  }

  pause(): void {
    this.wire.setReading(false);
  }

  resume(): void {
    this.wire.setReading(true);
  }

  soon(run: () => void): void {
    const { scheduler } = this.world;
    scheduler.schedule(scheduler.now, callEvent(eventKinds.soon, turnInput, this.wire.host, 0, run));
  }

  /** A no-op: in the simulator, every event is a turn. */
  turn(): void {}

  opened(): void {
    this.events?.opened();
  }

  progress(): void {
    this.events?.progress?.();
  }

  frame(segment: Uint8Array): void {
    if (segment.length > 0) {
      if (!this.dropping) this.events?.receive(segment);
      return;
    }
    this.finReceived = true;
    this.events?.ended();
    this.abandonIfDone();
  }

  drained(): void {
    if (this.push()) this.events?.writable();
  }

  closed(reason: CloseReason): void {
    this.events?.lost(reason);
  }

  private get wire(): SimConnection {
    return required(this.connection, "a pipe is used once it is attached");
  }

  /** @returns whether all waiting segments were sent. */
  private push(): boolean {
    let sent = 0;
    for (const segment of this.waiting) {
      if (!this.wire.send(segment)) break;
      sent += 1;
    }
    this.waiting = this.waiting.slice(sent);
    if (sent > 0) this.abandonIfDone();
    return this.waiting.length === 0;
  }

  private abandonIfDone(): void {
    if (this.finSent && this.finReceived && this.waiting.length === 0) this.wire.abandon();
  }
}

/** The port for external wire protocols, for one run of a process. */
export class SimWireNetwork implements WireNetwork {
  private readonly world: NetworkWorld;
  private readonly host: SimProcess;

  constructor(world: NetworkWorld, host: SimProcess) {
    this.world = world;
    this.host = host;
  }

  listen(
    options: WireListenOptions,
    accept: (connection: WireConnection) => AcceptedEvents | undefined,
    done: Done<Address>,
  ): Listener {
    const { world, host } = this;
    const { protocol } = options;
    const address = this.freeAddress(options.address);
    const acceptor = new SimAcceptor(world, options, accept);
    const ownsAddress = world.claimAddress(address, host);
    const onListening = (error: Error | undefined): void => {
      const why = ownsAddress
        ? error
        : new LogError("unavailable", `cannot listen on ${address}: no such address`);
      done(why, address);
    };
    if (!ownsAddress) {
      const { scheduler } = world;
      const failed = callEvent(eventKinds.listening, turnInput, host, 0, () => onListening(undefined));
      scheduler.schedule(scheduler.now, failed);
      return { close: () => undefined };
    }
    const listener = world.listen(
      host,
      address,
      (end) => acceptor.onConnection(end),
      onListening,
      protocol.name,
    );
    return {
      close: () => {
        listener.close();
        acceptor.close();
      },
    };
  }

  connect(address: Address, protocol: WireProtocol, events: OutboundEvents): OutboundWire {
    const { world, host } = this;
    const pipe = new SimPipe(world);
    const { host: to, port } = split(address);
    const remote: RemoteEnd = { host: to, port, isLoopback: to === world.hostOf(host) };
    const stream = new WireStream(pipe, false, { protocol, remote, limits: limitsOf(world) });
    stream.dial(events);
    pipe.attach(world.connect(host, address, protocol.name, pipe), stream);
    return stream;
  }

  private freeAddress(address: Address): Address {
    const { host, port } = split(address);
    if (port > 0) return address;
    for (let at = 0; at < freePorts; at++) {
      const free = `${host}:${firstFreePort + at}`;
      if (!this.world.isListening(free)) return free;
    }
    return address;
  }
}

/** Accepts the connections of one listener. */
class SimAcceptor {
  private readonly world: NetworkWorld;
  private readonly options: WireListenOptions;
  private readonly accept: (connection: WireConnection) => AcceptedEvents | undefined;
  private open: { readonly pipe: SimPipe; readonly stream: WireStream }[] = [];
  private accepted = 0;

  constructor(world: NetworkWorld, options: WireListenOptions, accept: SimAcceptor["accept"]) {
    this.world = world;
    this.options = options;
    this.accept = accept;
  }

  onConnection(end: SimConnection): ConnectionEvents {
    const { world, options } = this;
    const from = end.link.to;
    const isLoopback = from === end.host;
    const port = firstFreePort + (this.accepted++ % freePorts);
    const remote: RemoteEnd = { host: world.hostOf(from), port, isLoopback };
    const pipe = new SimPipe(world);
    const stream = new WireStream(pipe, true, {
      protocol: options.protocol,
      remote,
      limits: limitsOf(world),
    });
    pipe.attach(end, stream);
    this.open = this.open.filter((other) => !other.pipe.isOver);
    if (this.open.length >= options.connectionsMax) {
      options.turnedAway?.(remote.host, `${options.connectionsMax} connections are open`);
      stream.close();
      return pipe;
    }
    this.open.push({ pipe, stream });
    const events = this.accept(stream);
    if (events === undefined) stream.close();
    else stream.accept(events);
    return pipe;
  }

  close(): void {
    for (const { stream } of this.open) stream.close();
    this.open = [];
  }
}

function limitsOf({ settings }: NetworkWorld): SendLimits {
  return {
    bufferBytesMax: settings["network.bufferBytes"],
    bufferFramesMax: settings["network.bufferFrames"],
  };
}

function split(address: Address): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
}
