import { type Micros, millisecond, second } from "../base/units.ts";
import { Backoff } from "../io/backoff.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Random } from "../io/random.ts";

/** The four-letter word that every ZooKeeper server has enabled. */
export const probeWord = "srvr";
const leaderlessText = "This ZooKeeper instance is not currently serving";

/** A server is probed once it has owed a response for this long. */
const silenceMax: Micros = 250 * millisecond;
const probeTimeoutMin: Micros = 750 * millisecond;
/** The pause between probes doubles while they succeed, so that they add little load to a slow server. */
const probePauseMin: Micros = 250 * millisecond;
const probePauseMax: Micros = 4 * second;
/** If all servers seem to fail, the network or an election is slow, so each departure doubles the timeout. */
const doublingsMax = 3;
/** Earlier probes and departures are forgotten after this long without a probe. */
const memory: Micros = 5 * second;

export interface WatchedConnection {
  /** Whether the server owes a response, including that to the handshake. */
  isWaiting(): boolean;
  /**
   * Sends `probeWord` to the same server on a new connection.
   * @param done receives the start of the response, or "" if the connection ends without one.
   * @returns a function that closes that connection.
   */
  probe(done: (response: string) => void): () => void;
  /** Closes the connection, so that the client moves to the next server. */
  leave(): void;
}

/**
 * Makes a ZooKeeper client leave a server that is paused, unreachable or without a leader, but not one that is
 * waiting for a slow disk. A ping cannot distinguish them, because its response queues behind those of writes.
 */
export class ServerWatchdog {
  private readonly clock: Clock;
  private connection: WatchedConnection | undefined;
  private timer: Timer | undefined;
  private closeProbe: (() => void) | undefined;
  private silentSince: Micros = 0;
  private leaderlessSince: Micros = Number.POSITIVE_INFINITY;
  private probeEndedAt: Micros = Number.NEGATIVE_INFINITY;
  private probeTime: Micros = 0;
  private probePause: Micros = 0;
  private readonly backoff: Backoff;
  private departures = 0;

  constructor(clock: Clock, random: Random) {
    this.clock = clock;
    let draws = 0;
    this.backoff = new Backoff({ min: probePauseMin, max: probePauseMax }, () =>
      random.draw("metadata.probe", draws++),
    );
  }

  /** The client has begun to connect. */
  watch(connection: WatchedConnection): void {
    this.stop();
    this.connection = connection;
    this.probePause = 0;
    this.backoff.reset();
    this.heard();
    this.checkAt(this.silentSince + silenceMax);
  }

  /** Call before a request counts as waiting. */
  sending(): void {
    if (this.connection === undefined) return;
    if (!this.connection.isWaiting()) this.heard();
    if (this.timer === undefined) this.checkAt(this.silentSince + silenceMax);
  }

  heard(): void {
    this.silentSince = this.clock.monotonic();
    this.leaderlessSince = Number.POSITIVE_INFINITY;
  }

  /** A connection has ended, possibly after the next one has begun. */
  closed(connection: WatchedConnection): void {
    if (connection === this.connection) this.stop();
  }

  stop(): void {
    this.connection = undefined;
    this.cancel();
  }

  private cancel(): void {
    const { timer, closeProbe } = this;
    this.timer = undefined;
    this.closeProbe = undefined;
    timer?.cancel();
    closeProbe?.();
  }

  private checkAt(at: Micros): void {
    this.timer = this.clock.at(at, () => this.check());
  }

  private check(): void {
    this.timer = undefined;
    if (this.connection?.isWaiting() !== true) return;
    const dueAt = Math.max(this.silentSince + silenceMax, this.probeEndedAt + this.probePause);
    if (this.clock.monotonic() < dueAt) this.checkAt(dueAt);
    else this.probe(this.connection);
  }

  private probe(connection: WatchedConnection): void {
    const { clock } = this;
    const startedAt = clock.monotonic();
    if (startedAt - this.probeEndedAt > memory) {
      [this.departures, this.probePause, this.probeTime] = [0, 0, 0];
      this.backoff.reset();
    }
    const timeout = Math.max(probeTimeoutMin << Math.min(this.departures, doublingsMax), 3 * this.probeTime);
    const end = (hasFailed: boolean): void => {
      this.cancel();
      this.probeEndedAt = clock.monotonic();
      if (!hasFailed || this.silentSince > startedAt) return this.check();
      this.departures += 1;
      this.stop();
      connection.leave();
    };
    // If the timer is late, this process has stalled and may not even have sent the probe.
    const timer = clock.at(startedAt + timeout, () =>
      end(clock.monotonic() < startedAt + timeout + silenceMax),
    );
    this.timer = timer;
    this.closeProbe = connection.probe((response) => {
      if (this.timer !== timer) return;
      const now = clock.monotonic();
      const isLeaderless = response.startsWith(leaderlessText);
      this.probeTime = Math.min(now - startedAt, timeout);
      this.probePause = isLeaderless ? Math.min(timeout >> 1, probePauseMax) : this.backoff.next();
      this.leaderlessSince = isLeaderless ? Math.min(this.leaderlessSince, now) : Number.POSITIVE_INFINITY;
      end(now - this.leaderlessSince >= timeout);
    });
  }
}
