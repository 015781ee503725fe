import { assert, required } from "../../core/base/assert.ts";
import { kibibyte, type Micros, second } from "../../core/base/units.ts";
import {
  type Address,
  type CloseReason,
  type Connection,
  type ConnectionEvents,
  frameBytesMax,
} from "../../core/io/network.ts";
import { Cpu } from "./cpu.ts";
import type { Flow } from "./host-links.ts";
import type { Link, LinkService } from "./link.ts";
import { finInterval, orphanTimeout, retransmitAfter } from "./linux-tcp.ts";
import type { NetworkWorld } from "./network.ts";
import type { SimProcess } from "./process.ts";
import {
  callEvent,
  type EventKind,
  type EventTarget,
  eventKinds,
  type SimEvent,
  turnInput,
} from "./scheduler.ts";
import { SendQueue } from "./send-queue.ts";
import { frameDigest, hashText } from "./trace-hash.ts";

/** On a limited link between a client and a node, a frame's `progress` is reported in parts of this size. */
const partBytes = 16 * kibibyte;

/** Frames in the order in which they were sent. */
class FrameQueue {
  private frames: Uint8Array[] = [];
  private head = 0;

  push(frame: Uint8Array): void {
    this.frames.push(frame);
  }

  shift(): Uint8Array | undefined {
    const frame = this.frames[this.head];
    if (frame === undefined) return undefined;
    this.head += 1;
    if (this.head === this.frames.length) {
      this.frames = [];
      this.head = 0;
    } else if (this.head > 1_024) {
      this.frames = this.frames.slice(this.head);
      this.head = 0;
    }
    return frame;
  }
}

/**
 * One end of a connection. It sends frames over `link`, and is the event target for incoming frames. On the
 * client service, frames arrive in order and exactly once, or the connection breaks. On the peer services,
 * each frame travels independently.
 */
export class SimConnection implements Connection, EventTarget, Flow {
  readonly host: SimProcess;
  readonly link: Link;
  /** One of the log's services, or the name of another wire protocol. */
  readonly service: string;
  events: ConnectionEvents | undefined;
  /** The address that the process dialled. Undefined at the accepting end. */
  dialled: Address | undefined;
  /** Once set, no more callbacks are made. */
  ended = false;
  /** TCP_USER_TIMEOUT: how long sent data may stay unacknowledged. 0 selects the network's default. */
  userTimeout: Micros = 0;
  private readonly world: NetworkWorld;
  private readonly generation: number;
  private readonly datagram: boolean;
  private readonly randomness: LinkService;
  private other: SimConnection | undefined;
  private isOpen = false;
  private closing = false;
  /** The process has closed this end, and the frames that wait for its host's link are still sent. */
  private isFlushing = false;
  private bytes = 0;
  private frames = 0;
  private wantsDrained = false;
  /** Frames sent before the connection was up. */
  private early: Uint8Array[] = [];
  /**
   * Frames that a stream has sent but not delivered. Each arrival delivers the first one, which preserves
   * order.
   */
  private readonly wire = new FrameQueue();
  private readonly departures = new SendQueue(() => this.breakInTransit());
  /** Stream arrivals that a partition holds back. */
  private held = 0;
  /**
   * Whether the process has stopped reading, and the arrivals that wait for it. They fill the sender's
   * buffer.
   */
  private readingPaused = false;
  private unread = 0;
  /** The process has abandoned this end, but frames are still in flight. */
  private abandoned = false;
  private lastArrival: Micros = 0;
  private busyUntil: Micros = 0;
  /** When frames stopped getting through, or -1 while all arrive. */
  private silentSince: Micros = -1;
  /** When the silence is checked next. Any earlier event is left over from a former silence. */
  private silenceCheckAt: Micros = 0;

  constructor(world: NetworkWorld, host: SimProcess, link: Link, service: string) {
    this.world = world;
    this.host = host;
    this.generation = host.life;
    this.link = link;
    this.service = service;
    this.datagram = service === "peer-control" || service === "peer-bulk";
    this.randomness = link.service(service);
    world.ends(host).add(this);
  }

  /** Whether the process that owns this end is still running. */
  get alive(): boolean {
    return this.host.up && this.host.life === this.generation;
  }

  /** The other end, once the connection has been accepted. */
  get peer(): SimConnection | undefined {
    return this.other;
  }

  get isBroken(): boolean {
    return this.ended && !(this.isFlushing && this.alive && this.other?.ended === false);
  }

  /**
   * A TCP keep-alive probe, which detects a peer that is unreachable or has forgotten the connection.
   * @returns false if it is lost. While data is retransmitted, the timeout for that data applies instead.
   */
  probe(): boolean {
    const { other, world } = this;
    if (this.ended || other === undefined) return true;
    if (!this.reaches(other)) return this.silentSince >= 0;
    if (other.ended) this.endLater(world.scheduler.now + this.link.controlLatency(world.settings), "reset");
    else this.silentSince = -1;
    return true;
  }

  /** Gives up on a silent peer. */
  timeOut(): void {
    this.notifyPeer("reset");
    this.closed("timeout");
  }

  queuedBytes(): number {
    return this.bytes;
  }

  send(first: Uint8Array, rest: readonly Uint8Array[] = []): boolean {
    if (this.datagram) this.world.peerObserver?.sending(this, first);
    if (this.ended || this.closing) return true;
    // Simulated processes share no memory: each receiver gets its own copy.
    const frame = rest.length === 0 ? first : this.world.copies.concat([first, ...rest]);
    const { settings } = this.world;
    if (frame.length > frameBytesMax) {
      this.breakBoth("protocol");
      return true;
    }
    const full =
      this.frames >= settings["network.bufferFrames"] ||
      this.bytes + frame.length > settings["network.bufferBytes"];
    // A frame larger than the buffer is accepted when the buffer is empty. Otherwise it could never be sent.
    if (full && this.frames > 0) {
      if (!this.wantsDrained) this.world.queueFull(this.host, this.service);
      this.wantsDrained = true;
      return false;
    }
    this.bytes += frame.length;
    this.frames += 1;
    for (const observer of this.world.frameObservers) observer(this, frame);
    this.spendCpu(frame.length);
    if (this.isOpen) this.enqueue(frame);
    else this.early.push(frame);
    return true;
  }

  close(): void {
    if (this.ended) return;
    this.ended = true;
    this.world.ends(this.host).delete(this);
    this.isFlushing = this.world.hostLinks.isQueued(this);
    if (this.isFlushing) this.world.hostLinks.add(this, 0, () => this.notifyPeer("closed"));
    else this.notifyPeer("closed");
  }

  /** Pauses or resumes reading from a stream. Resuming delivers the waiting frames. */
  setReading(listening: boolean): void {
    this.readingPaused = !listening;
    if (this.readingPaused) return;
    const { unread } = this;
    this.unread = 0;
    const { now } = this.world.scheduler;
    for (let i = 0; i < unread; i++) this.schedule(now, eventKinds.frame, undefined, 0, -1);
  }

  /** Closes this end without notifying the peer, once the frames in flight have arrived. */
  abandon(): void {
    this.abandoned = true;
    if (this.frames > 0 || this.ended) return;
    this.ended = true;
    this.world.ends(this.host).delete(this);
  }

  /** The network breaks the connection, and both ends are notified. */
  breakInTransit(): void {
    if (!this.ended) this.breakBoth("reset");
  }

  /** Resets the connection. This end gets no more callbacks. */
  reset(): void {
    if (this.ended) return;
    this.ended = true;
    this.world.ends(this.host).delete(this);
    this.notifyPeer("reset");
  }

  /** Pairs the dialling end with the accepting end. The dialling end opens at `opensAt`. */
  join(accepted: SimConnection, opensAt: Micros): void {
    assert(this.other === undefined, "a connection has two ends");
    this.other = accepted;
    accepted.other = this;
    accepted.isOpen = true;
    accepted.lastArrival = opensAt;
    this.schedule(opensAt, eventKinds.opened, undefined, 0, this.generation);
  }

  /** Closes this end at `at` and notifies its process. */
  endLater(at: Micros, reason: CloseReason): void {
    this.schedule(at, eventKinds.closed, reason, hashText(reason), this.generation);
  }

  /** Notifies the peer that this end has closed, if the network allows. @param isFin a kernel repeats a FIN, but not a reset. */
  notifyPeer(reason: CloseReason, isFin: boolean = reason === "closed"): void {
    const { other } = this;
    if (other === undefined || other.ended) return;
    const delay = this.world.breakDelay(this.link, reason);
    const { now } = this.world.scheduler;
    if (delay === undefined) {
      if (this.isOfProgram && isFin && this.link.cuts > 0) this.repeatFin(now + orphanTimeout);
      return;
    }
    // A close arrives after the frames that were sent before it. A reset overtakes them.
    other.endLater(Math.max(now + delay, reason === "closed" ? this.lastArrival : 0), reason);
  }

  private repeatFin(until: Micros): void {
    const { scheduler } = this.world;
    scheduler.call(scheduler.now + finInterval, () => {
      if (!this.host.machineUp || scheduler.now > until) return;
      if (this.link.cuts > 0) this.repeatFin(until);
      // The frames that the partition has held back are lost, so the stream must not look complete.
      else this.notifyPeer("reset");
    });
  }

  private reaches(other: SimConnection): boolean {
    return this.link.cuts === 0 && other.link.cuts === 0 && other.host.machineUp;
  }

  /** The connections of Node.js programs behave as those of Linux do. */
  private get isOfProgram(): boolean {
    return this.world.isOfProgram(this);
  }

  /** Sends the frames that were held back by a partition that has now healed. */
  releaseHeld(): void {
    const { held } = this;
    this.held = 0;
    if (this.ended) return;
    for (let i = 0; i < held; i++) this.departStream(0, this.latency());
  }

  fire(event: SimEvent): void {
    switch (event.kind) {
      case eventKinds.frame:
      case eventKinds.duplicate:
        if (this.datagram) this.arriveDatagram(event.subject as Uint8Array, event.kind === eventKinds.frame);
        else if (this.ended || this.host.conditions?.pausesBefore(event) !== true) this.arriveStream();
        return;
      case eventKinds.opened:
        this.opened();
        return;
      case eventKinds.closed:
        this.closed(event.subject as CloseReason);
        return;
      case eventKinds.drained:
        if (!this.ended) this.events?.drained();
        return;
      default:
        this.checkSilence();
    }
  }

  private schedule(at: Micros, kind: EventKind, subject: unknown, digest: number, generation: number): void {
    const { scheduler } = this.world;
    const host = this.host;
    scheduler.schedule(Math.max(at, scheduler.now), {
      kind,
      turn: turnInput,
      host,
      generation,
      digest,
      target: this,
      subject,
    });
  }

  private latency(): Micros {
    const { randomness } = this;
    const { settings } = this.world;
    const n = randomness.frames;
    const ordinary = randomness.latency.between(
      n,
      settings["network.latencyMin"],
      settings["network.latencyMax"],
    );
    return ordinary + randomness.slow.value(n, settings["network.slow"], settings["network.slowMax"]);
  }

  /** How long a frame takes to leave over a link of limited bandwidth, after those queued before it. */
  private transferTime(bytes: number): Micros {
    const bytesPerSecond = this.world.settings["network.bytesPerSecond"];
    if (bytesPerSecond === 0) return 0;
    const { now } = this.world.scheduler;
    this.busyUntil = Math.max(now, this.busyUntil) + Math.ceil((bytes * second) / bytesPerSecond);
    return this.busyUntil - now;
  }

  private spendCpu(bytes: number): void {
    const { settings, scheduler, unmetered } = this.world;
    const bytesPerSecond = settings["process.bytesPerSecond"];
    const span =
      settings["process.frameTime"] +
      (bytesPerSecond === 0 ? 0 : Math.ceil((bytes * second) / bytesPerSecond));
    if (span === 0 || unmetered.has(this.service)) return;
    this.host.cpu ??= new Cpu(scheduler);
    this.host.cpu.spend(span);
  }

  private enqueue(frame: Uint8Array): void {
    const { scheduler, hostLinks, unmetered } = this.world;
    const { from, to } = this.link;
    if (from.blockedUntil > scheduler.now) this.link.clog(from.blockedUntil, this.service);
    const isLimited = hostLinks.limits(this.link) && from !== to && !unmetered.has(this.service);
    if (!isLimited && !hostLinks.isQueued(this)) return this.transmit(frame);
    let rest = frame.length;
    if (this.service === "client")
      for (; rest > partBytes; rest -= partBytes) hostLinks.add(this, partBytes, () => this.reportPart());
    hostLinks.add(this, rest, () => this.transmit(frame));
  }

  private reportPart(): void {
    if (this.link.cuts > 0) return;
    const { scheduler } = this.world;
    const other = this.peerEnd();
    const report = (): void => void (other.ended || other.events?.progress?.());
    scheduler.schedule(this.arrivalAfter(0), callEvent(eventKinds.soon, turnInput, other.host, 0, report));
  }

  private transmit(frame: Uint8Array): void {
    this.world.wiretap?.sent(this.host.id, this.link.to.id, frame);
    const delay = this.latency() + this.transferTime(frame.length);
    const n = this.randomness.frames++;
    const { peerLoss, settings } = this.world;
    const loss = Math.max(settings["network.loss"], this.datagram ? peerLoss : 0);
    const lost = this.randomness.loss.occurs(n, loss);
    if (!lost && this.isReset(n)) this.breakBoth("reset");
    else if (!this.datagram) this.transmitStream(frame, n, lost, delay);
    else {
      const hold = this.host.steps?.begin(
        "message",
        "send",
        this.world.peerObserver?.nameOf(frame) ?? this.service,
        this.link.to.id,
      );
      if (hold === undefined) this.transmitDatagram(frame, n, lost, delay);
      else hold.resume = (isLost) => this.transmitDatagram(frame, n, lost || isLost, delay);
    }
  }

  private isReset(n: number): boolean {
    const { link, world } = this;
    const { now } = world.scheduler;
    if (this.randomness.reset.occurs(n, world.settings["network.reset"])) link.resetAt = now;
    else if (now < link.resetAt + world.settings["network.resetBurst"]) world.resetAgain(link);
    else return false;
    return true;
  }

  private transmitDatagram(frame: Uint8Array, n: number, lost: boolean, delay: Micros): void {
    const { randomness, link } = this;
    const { settings } = this.world;
    if (lost || link.cuts > 0) {
      this.freed(frame.length);
      if (link.cuts > 0) this.markSilent();
      return;
    }
    // Frames never overtake the opening of their connection.
    const at = this.arrivalAfter(delay);
    const other = this.peerEnd();
    // A frame in flight outlives the receiving process, so the event is not bound to one of its runs.
    other.schedule(at, eventKinds.frame, frame, frameDigest(frame), -1);
    if (!randomness.duplicate.occurs(n, settings["network.duplicate"])) return;
    const again = randomness.latency.between(
      n,
      settings["network.latencyMin"],
      settings["network.latencyMax"],
    );
    const late = randomness.duplicateDelay.between(n, 0, settings["network.duplicateMax"]);
    other.schedule(at + again + late, eventKinds.duplicate, frame.slice(), frameDigest(frame), -1);
  }

  private transmitStream(frame: Uint8Array, n: number, lost: boolean, delay: Micros): void {
    const { randomness } = this;
    const { settings } = this.world;
    const held = this.host.requestDelay(this.link.to.id);
    if (lost || held === "lost") return this.breakBoth("reset");
    const stall = randomness.stall.value(n, settings["network.stall"], settings["network.stallMax"]);
    this.wire.push(frame);
    const hold = this.host.steps?.begin("message", "send", this.service, this.link.to.id);
    this.departures.add(hold, () => this.departStream(frameDigest(frame), delay + stall + held));
  }

  /** The arrival time of a frame sent now: after any clog ends, and not before earlier in-order frames. */
  private arrivalAfter(delay: Micros): Micros {
    const leaves = Math.max(this.world.scheduler.now, this.link.heldUntil(this.service));
    return Math.max(leaves + delay, this.lastArrival);
  }

  private departStream(digest: number, delay: Micros): void {
    const at = this.arrivalAfter(delay);
    this.lastArrival = at;
    this.peerEnd().schedule(at, eventKinds.frame, undefined, digest, -1);
  }

  private peerEnd(): SimConnection {
    return required(this.other, "frames are sent only on a paired connection");
  }

  private arriveDatagram(frame: Uint8Array, counted: boolean): void {
    const sender = this.peerEnd();
    if (counted) sender.freed(frame.length);
    // A partition may have begun while the frame was in flight.
    if (sender.link.cuts > 0) sender.markSilent();
    else this.deliver(frame, sender);
  }

  private arriveStream(): void {
    const sender = this.peerEnd();
    if (sender.link.cuts > 0) {
      sender.held += 1;
      sender.markSilent();
      return;
    }
    if (this.readingPaused && !this.ended && this.alive) {
      this.unread += 1;
      return;
    }
    const frame = required(sender.wire.shift(), "every arrival of a stream has its frame");
    sender.freed(frame.length);
    this.deliver(frame, sender);
  }

  private deliver(frame: Uint8Array, sender: SimConnection): void {
    if (!this.ended && this.alive) {
      sender.silentSince = -1;
      this.spendCpu(frame.length);
      this.world.wiretap?.taken(frame);
      const observer = this.datagram ? this.world.peerObserver : undefined;
      observer?.receiving(this, frame);
      this.host.steps?.noteOperation("receive", observer?.nameOf(frame) ?? this.service);
      this.events?.frame(frame);
      observer?.received();
      return;
    }
    // A running machine resets connections to a process that has exited. A machine that is off stays silent.
    if (!this.host.machineUp) sender.markSilent();
    else if (!sender.ended) this.notifyPeer("reset");
  }

  private freed(bytes: number): void {
    this.bytes -= bytes;
    this.frames -= 1;
    if (this.abandoned) this.abandon();
    if (!this.wantsDrained || this.ended || this.bytes * 2 > this.world.settings["network.bufferBytes"])
      return;
    if (this.frames * 2 > this.world.settings["network.bufferFrames"]) return;
    this.wantsDrained = false;
    this.schedule(this.world.scheduler.now, eventKinds.drained, undefined, 0, this.generation);
  }

  private get silenceMax(): Micros {
    const { programTimeout, settings } = this.world;
    return this.userTimeout || (this.isOfProgram ? programTimeout : settings["network.timeout"]);
  }

  private markSilent(): void {
    if (this.silentSince >= 0 || this.ended) return;
    this.silentSince = this.world.scheduler.now;
    this.scheduleSilenceCheck();
  }

  private scheduleSilenceCheck(): void {
    const { now } = this.world.scheduler;
    const due = this.silentSince + this.silenceMax;
    this.silenceCheckAt = this.isOfProgram
      ? Math.min(due, now + retransmitAfter(now - this.silentSince))
      : due;
    this.schedule(this.silenceCheckAt, eventKinds.silence, undefined, 0, this.generation);
  }

  private checkSilence(): void {
    if (this.ended || this.silentSince < 0) return;
    const { other } = this;
    const { now } = this.world.scheduler;
    if (this.isOfProgram && now < this.silenceCheckAt) return;
    if (this.isOfProgram && other !== undefined && this.reaches(other)) {
      this.silentSince = -1;
      // The retransmission reaches a machine that has forgotten the connection.
      if (other.ended || !other.alive)
        this.endLater(now + this.link.controlLatency(this.world.settings), "reset");
    } else if (now < this.silentSince + this.silenceMax) this.scheduleSilenceCheck();
    else this.timeOut();
  }

  private opened(): void {
    if (this.ended) return;
    this.isOpen = true;
    this.events?.opened();
    const { early } = this;
    this.early = [];
    for (const frame of early) if (!this.ended) this.enqueue(frame);
  }

  private closed(reason: CloseReason): void {
    if (this.ended) return;
    this.ended = true;
    this.world.ends(this.host).delete(this);
    if (this.datagram) this.world.peerObserver?.closed(this);
    this.events?.closed(reason);
  }

  /** Notifies both ends of a break. This end is notified in a separate turn. */
  private breakBoth(reason: CloseReason): void {
    if (this.closing) return;
    this.closing = true;
    this.notifyPeer(reason);
    this.endLater(this.world.scheduler.now, reason);
  }
}
