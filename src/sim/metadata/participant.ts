import type { ByteWriter } from "../../core/base/bytes.ts";
import type { Task } from "../../core/base/task.ts";
import { runTask, wait } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond, second } from "../../core/base/units.ts";
import { openAcl } from "../../core/metadata/acl.ts";
import { createFlags, errors, operations } from "../../core/metadata/codes.ts";
import { ustring } from "../../core/metadata/jute.ts";
import type { Stat } from "../../core/metadata/records.ts";
import {
  createRequest,
  paths,
  pathVersion,
  pathWatch,
  setWatches,
  stat,
} from "../../core/metadata/records.ts";
import type { ClientHost } from "../scenario.ts";
import type { Observations } from "./observations.ts";
import { ownPath, pipelined } from "./pipeline.ts";
import type { SessionResponse } from "./session-client.ts";
import { SessionClient } from "./session-client.ts";
import type { Lease } from "./sessions.ts";
import { nameOf } from "./sessions.ts";
import { WatchChecker, watchOf } from "./watch-checker.ts";
import type { Value } from "./znodes.ts";
import {
  counters,
  folders,
  pair,
  putPairRead,
  putPairWrite,
  putValue,
  readPair,
  readPairWritten,
  readValue,
} from "./znodes.ts";

const thinkTimeMax: Micros = 150 * millisecond;
const timeoutsMs = [4_000, 6_000, 10_000] as const;
/** The largest ratio between the rates of any two clocks in a run. */
const drift = 1.05;

/**
 * A client that runs a mix of operations, and checks what it sees. It occasionally falls silent, disconnects
 * or closes its session.
 */
export class Participant {
  readonly name: string;
  hasEnded = false;
  private readonly host: ClientHost;
  private readonly observations: Observations;
  private readonly onlyReads: boolean;
  private readonly client: SessionClient;
  private readonly watches: WatchChecker;
  private readonly timeout: Micros;
  /** The highest version of each counter that this client has seen. */
  private readonly seen = new Map<string, number>();
  private lease: Lease | undefined;
  private session = 0n;
  /** Whether the session has its ephemeral znode. */
  private hasJoined = false;
  private isLeaving = false;
  private isEnding = false;
  /** Counts connections. Work that started on an earlier one is abandoned. */
  private connectionCount = 0;
  private drawn = 0;
  /** The value of the latest write. */
  private writing = "";

  /**
   * @param onlyReads never write. Such a client would not notice that its server is partitioned from the
   * others.
   */
  constructor(host: ClientHost, servers: readonly string[], observations: Observations, onlyReads: boolean) {
    this.onlyReads = onlyReads;
    this.name = host.name;
    this.host = host;
    this.observations = observations;
    this.watches = new WatchChecker(host.name, observations.order);
    const timeoutMs = timeoutsMs[this.draw(timeoutsMs.length)] ?? timeoutsMs[0];
    this.timeout = timeoutMs * millisecond;
    this.client = new SessionClient({
      host,
      servers,
      timeoutMs,
      now: observations.now,
      events: {
        ready: (session, isNew) => this.ready(session, isNew),
        expired: () => this.sessionEnded(),
        heard: (sentAt) => this.heard(sentAt),
        event: (event) => this.watches.event(event),
      },
    });
  }

  start(): void {
    this.client.connect();
  }

  /** Writes once more unless it only reads, reads everything back, and then stops. */
  end(): void {
    this.isEnding = true;
    this.client.reconnectNow();
  }

  private draw(count: number): number {
    return this.host.random.draw("act", this.drawn++) % count;
  }

  // ---- The session

  private ready(session: bigint, isNew: boolean): void {
    this.connectionCount += 1;
    this.isLeaving = false;
    this.session = session;
    if (isNew) this.hasJoined = false;
    if (isNew) this.lease = this.observations.sessions.opened(this.name, session);
    this.watches.reconnected();
    runTask(this.runWorkload(), (error) => {
      if (error !== undefined) throw error;
    });
  }

  private heard(sentAt: Micros): void {
    if (this.lease !== undefined && !this.isLeaving)
      this.observations.sessions.renewed(this.lease, sentAt + Math.floor(this.timeout / drift));
  }

  private sessionEnded(): void {
    if (this.lease !== undefined) this.observations.sessions.expired(this.lease);
    this.lease = undefined;
    this.watches.clear();
  }

  private *runWorkload(): Task<void> {
    const { zxid } = yield* this.send(operations.setWatches, (w) =>
      setWatches.put(w, this.watches.request(this.client.lastZxid)),
    );
    this.observations.order.recordDeadline(this.writing, zxid);
    if (!this.hasJoined) yield* this.setUp();
    while (!this.isEnding) {
      yield* this.act();
      yield* this.pause(this.draw(thinkTimeMax));
    }
    // Reads alone would not show that writes commit again after the faults have ended.
    if (!this.onlyReads) yield* this.push();
    yield* this.sync();
    for (const path of counters) yield* this.readCounter(path, this.observations.order.versionOf(path));
    yield* this.checkMembers(false);
    this.hasEnded = true;
  }

  private *setUp(): Task<void> {
    for (const path of [...counters, ...pair, ...folders, ownPath(this.name)])
      yield* this.create(path, createFlags.persistent);
    const path = `/members/${nameOf(this.session)}`;
    const { err, zxid } = yield* this.create(path, createFlags.ephemeral);
    if (err === errors.ok) this.observations.order.changed(watchOf("children", "/members"), zxid);
    this.observations.sessions.joined(this.session, zxid);
    this.hasJoined = true;
  }

  // ---- Operations

  private *act(): Task<void> {
    const roll = this.draw(64);
    const path = counters[roll % counters.length] ?? counters[0];
    if (this.onlyReads) {
      if (roll < 32) yield* this.readCounter(path, 0);
      else if (roll < 62) yield* this.checkMembers(true);
      else yield* this.ping();
    } else if (roll < 3) yield* this.pipeline(roll === 0);
    else if (roll < 20) yield* this.count(path);
    else if (roll < 32) yield* this.setBoth();
    else if (roll < 44) yield* this.push();
    else if (roll < 52) yield* this.take();
    else if (roll < 60) {
      yield* this.sync();
      yield* this.checkMembers(true);
    } else if (roll < 62) yield* this.ping();
    else if (roll < 63) yield* this.leave(this.draw(2 * this.timeout));
    else yield* this.close();
  }

  /** Reads a value, and writes the next one conditionally on its version. */
  private *count(path: string): Task<void> {
    const version = yield* this.readCounter(path, 0);
    if (this.draw(3) === 0) return;
    yield* this.maybePause();
    const data = this.value();
    const { err, zxid, body } = yield* this.write(operations.setData, (w) =>
      putValue(w, path, version, data),
    );
    if (err === errors.badVersion) return this.observations.order.recordDeadline(data, 0);
    this.expect(err, `write to ${path}`);
    this.wrote(path, stat.get(body), version, data);
    this.observations.order.changed(watchOf("data", path), zxid);
    this.watches.checkResponse(zxid);
  }

  private wrote(path: string, { version, mzxid }: Stat, before: number, data: string): void {
    const { order } = this.observations;
    if (version !== before + 1)
      order.fail(
        "writes-are-conditional",
        `${this.name} wrote version ${version} of ${path} for version ${before}`,
      );
    order.value(this.name, path, { version, data, zxid: Number(mzxid) });
    order.acknowledge(path, version);
    this.seen.set(path, version);
  }

  /** @param least the lowest version that it may see, in addition to those that it has seen before. */
  private *readCounter(path: string, least: number): Task<number> {
    const watch = this.draw(2) === 0;
    const { err, zxid, body } = yield* this.send(operations.getData, (w) =>
      pathWatch.put(w, { path, watch }),
    );
    this.expect(err, `read of ${path}`);
    const value = readValue(body);
    const { version, mzxid } = value.stat;
    const { order } = this.observations;
    const past = Math.max(least, this.seen.get(path) ?? 0);
    if (version < past)
      order.fail("reads-go-on", `${this.name} read version ${version} of ${path} after ${past}`);
    this.found(path, value);
    this.seen.set(path, version);
    this.watches.checkRead(watchOf("data", path), Number(mzxid));
    if (watch) this.watches.add(watchOf("data", path), zxid);
    return version;
  }

  private found(path: string, { data, stat: { version, mzxid } }: Value): void {
    if (version > 0) this.observations.order.value(this.name, path, { version, data, zxid: Number(mzxid) });
  }

  /** Sometimes pauses, so that another client gets there first. */
  private *maybePause(): Task<void> {
    if (this.draw(2) === 0) yield* this.pause(this.draw(thinkTimeMax));
  }

  /**
   * Writes two values atomically. The multi's last operation fails all of it if another client got there
   * first.
   */
  private *setBoth(): Task<void> {
    const { order, queue } = this.observations;
    const read = yield* this.send(operations.multiRead, putPairRead);
    const [left, right] = readPair(read.body);
    if (left.stat.version !== right.stat.version || left.data !== right.data)
      order.fail("multi-is-all-or-nothing", `${this.name} read ${left.data} together with ${right.data}`);
    const { version } = left.stat;
    for (const [at, path] of pair.entries()) this.found(path, at === 0 ? left : right);
    yield* this.maybePause();
    const data = this.value();
    const after = queue.highest;
    const { zxid, body } = yield* this.write(operations.multi, (w) => putPairWrite(w, version, data));
    const done = readPairWritten(body);
    if (done === undefined) return order.recordDeadline(data, 0);
    for (const [at, path] of pair.entries()) this.wrote(path, done.stats[at] as Stat, version, data);
    queue.add(this.name, done.made, { zxid, after });
    order.changed(watchOf("children", "/queue"), zxid);
    this.watches.checkResponse(zxid);
  }

  private *push(): Task<void> {
    const after = this.observations.queue.highest;
    const { err, zxid, body } = yield* this.create("/queue/q-", createFlags.persistentSequential);
    this.expect(err, "push");
    this.observations.queue.add(this.name, ustring.get(body) ?? "", { zxid, after });
    this.observations.order.changed(watchOf("children", "/queue"), zxid);
    this.watches.checkResponse(zxid);
  }

  /**
   * Deletes the newest queue items, so that a server that derived sequence numbers from the child count would
   * reuse them.
   */
  private *take(): Task<void> {
    const { queue, order } = this.observations;
    const names = [...(yield* this.children("/queue"))].sort();
    for (const path of names.slice(this.draw(names.length + 1))) {
      queue.remove(path);
      const request = { path, version: -1 };
      const { err, zxid } = yield* this.write(operations.delete, (w) => pathVersion.put(w, request));
      if (err !== errors.ok) continue;
      queue.removed(path, zxid);
      order.changed(watchOf("children", "/queue"), zxid);
    }
  }

  private *children(path: string): Task<ReadonlySet<string>> {
    const watch = this.draw(2) === 0;
    const { err, zxid, body } = yield* this.send(operations.getChildren2, (w) =>
      pathWatch.put(w, { path, watch }),
    );
    this.expect(err, `list of ${path}`);
    const names = new Set((paths.get(body) ?? []).map((name) => `${path}/${name}`));
    this.watches.checkRead(watchOf("children", path), Number(stat.get(body).pzxid));
    if (watch) this.watches.add(watchOf("children", path), zxid);
    if (path === "/queue") this.observations.queue.checkListing(this.name, names, zxid);
    return names;
  }

  /** After a sync, the ephemeral znodes of ended sessions must be gone, and all others present. */
  private *checkMembers(all: boolean): Task<void> {
    const since = this.syncedAt;
    const members = yield* this.children("/members");
    const names = new Set([...members].map((path) => path.slice("/members/".length)));
    this.observations.sessions.checkListing(this.name, names, { zxid: this.client.lastZxid, since });
    if (all) yield* this.children("/queue");
  }
  private syncedAt: Micros = 0;

  private *sync(): Task<void> {
    const { latest } = this.observations.order;
    const since = this.observations.now();
    const { zxid } = yield* this.send(operations.sync, (w) => ustring.put(w, "/"));
    if (zxid < latest)
      this.observations.order.fail(
        "reads-go-on",
        `${this.name} is at transaction ${zxid} after a sync, but ${latest} was already acknowledged`,
      );
    this.syncedAt = since;
  }

  /** @param stalls after half of the session timeout, a follower holds responses until the leader hears of the client. */
  private *pipeline(stalls: boolean): Task<void> {
    if (stalls) yield* this.pause(Math.floor(this.timeout * 0.7));
    const { name, client, observations } = this;
    const recordResponse = (response: SessionResponse): void =>
      this.recordResponse(response, client.lastZxid);
    yield* pipelined({
      name,
      client,
      order: observations.order,
      tag: `${this.drawn}`,
      onResponse: recordResponse,
    });
  }

  /** Sends only pings, for longer than its session timeout. */
  private *ping(): Task<void> {
    for (let n = 0; n < 5 && !this.isEnding; n++) {
      yield* this.pause(Math.floor(this.timeout / 3));
      yield* this.send(operations.ping, () => undefined);
    }
  }

  private *close(): Task<void> {
    const { lease } = this;
    if (lease === undefined) return;
    this.isLeaving = true;
    lease.until = this.observations.now();
    const { zxid } = yield* this.write(operations.closeSession, () => undefined);
    this.observations.order.changed(watchOf("children", "/members"), zxid);
    this.sessionEnded();
    yield* this.leave(this.draw(second));
  }

  /** Disconnects. The workload restarts on the next connection. */
  private *leave(span: Micros): Task<void> {
    yield* wait<void>(() => this.client.leave(span));
  }

  // ---- Requests

  private value(): string {
    this.writing = `${this.name}#${this.drawn}`;
    return this.writing;
  }

  private expect(err: number, what: string): void {
    if (err !== errors.ok)
      this.observations.order.fail("requests-work", `${this.name}: a ${what} failed with ${err}`);
  }

  private create(path: string, flags: number): Task<SessionResponse> {
    const request = { path, data: new Uint8Array(0), acl: openAcl, flags };
    return this.write(operations.create, (w) => createRequest.put(w, request));
  }

  private *write(type: number, put: (w: ByteWriter) => void): Task<SessionResponse> {
    const { order } = this.observations;
    const { latest } = order;
    const response = yield* this.send(type, put);
    order.wrote(this.name, response.zxid, latest);
    return response;
  }

  private *send(type: number, put: (w: ByteWriter) => void): Task<SessionResponse> {
    const before = this.client.lastZxid;
    const response = yield* wait<SessionResponse>((done) =>
      this.client.sendRequest(type, put, (given) => done(undefined, given)),
    );
    this.recordResponse(response, before);
    return response;
  }

  private recordResponse({ zxid }: SessionResponse, before: number): void {
    if (zxid < before)
      this.observations.order.fail(
        "reads-go-on",
        `${this.name} went back from transaction ${before} to ${zxid}`,
      );
    this.client.lastZxid = zxid;
    this.watches.checkResponse(zxid);
  }

  private *pause(span: Micros): Task<void> {
    const { clock } = this.host;
    const { connectionCount } = this;
    yield* wait<void>((done) => {
      clock.at(clock.monotonic() + span, () => {
        if (connectionCount === this.connectionCount) done(undefined, undefined);
      });
    });
  }
}
