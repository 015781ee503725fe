import { LogError } from "../../../core/base/errors.ts";
import { type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { Metadata, Znode } from "../../../core/io/metadata.ts";
import { type Binding, createNamespace, findBinding } from "../../../core/stream/binding.ts";
import { StreamFault } from "../../../core/stream/fault.ts";
import { parseNamespaceUri } from "../../../core/stream/namespace-uri.ts";
import { createNextLedger } from "../../../core/stream/next-ledger.ts";
import { StreamReader } from "../../../core/stream/stream-reader.ts";
import { deleteStream, removeExpired, truncateStream } from "../../../core/stream/stream-removal.ts";
import { StreamStore } from "../../../core/stream/stream-store.ts";
import { StreamWriter } from "../../../core/stream/stream-writer.ts";
import { takeOver } from "../../../core/stream/takeover.ts";
import { inject } from "../../engine/hook.ts";
import { DelayedTransaction } from "./delayed-transaction.ts";
import { bytesOf, segmentNodeName } from "./stream-formats.ts";
import { startOf } from "./stream-model.ts";
import { attempt, type StreamProcess } from "./stream-process.ts";
import { namespace, plans } from "./stream-settings.ts";

const binding: Binding = {
  bkZkServers: "bk:2181",
  bkLedgersPath: "/ledgers",
  sanityCheckTxid: true,
  encodeRegionId: false,
  bkZkServersForReader: "bk-reader:2181",
  dlZkServersForWriter: "dl:2181",
  dlZkServersForReader: "dl-reader:2181",
  aclRootPath: ".acl",
  firstSegment: 1,
  federated: undefined,
};
/** A namespace inside ours. Its streams are not ours. */
const tenant = "tenant";
/** A stream that has no model, for accidents. Its metadata is corrupt at times. */
export const scratch = "restored";
const day = 86_400 * second;

/** Binds the namespace, and creates the one inside it. */
export function* prepareNamespace(metadata: Metadata): Task<void> {
  const { path } = parseNamespaceUri(`distributedlog://dl;dl-reader:2181${namespace}`);
  yield* createNamespace(metadata, path, binding);
  yield* createNamespace(metadata, `${path}/${tenant}`, binding);
  yield* new StreamStore(metadata, `${path}/${tenant}`).create("private");
}

/** The only client that creates and deletes streams. It retries each call until its outcome is known. */
export class StreamAdmin {
  private readonly process: StreamProcess;
  /** What it is doing; undefined between operations. */
  activity: string | undefined;

  constructor(process: StreamProcess) {
    this.process = process;
  }

  *createAll(): Task<void> {
    for (const { name } of plans) yield* this.create(name);
    this.activity = undefined;
  }

  *operate(): Task<void> {
    const { process } = this;
    // The final checks must also wait for the steps that precede a deletion.
    this.activity = "the administrator begins an operation";
    const { name } = process.pick(plans.filter(({ isTransient }) => isTransient));
    const toggle = (): Task<void> => (this.exists(name) ? this.delete(name) : this.create(name));
    const refusals = (): Task<void> => this.checkRefusals();
    yield* process.pick([
      toggle,
      toggle,
      toggle,
      refusals,
      () => this.restoreStaleStream(),
      () => this.replaceStream(),
      () => this.delayChange(),
    ])();
    if (process.draw(2) === 0) yield* this.list();
    this.activity = undefined;
  }

  private exists(name: string): boolean {
    return this.process.run.models.streams.get(name)?.isDeleted === false;
  }

  /** @returns the result, and whether an earlier attempt may have had an effect. */
  private *retried<T>(name: string, action: string, task: () => Task<T>): Task<[T | StreamFault, boolean]> {
    this.activity = `the administrator ${action} stream ${name}`;
    this.process.events.emit({ action, about: [`stream ${name}`] });
    for (let isRetry = false; ; isRetry = true) {
      const result = yield* attempt(name, task());
      if (!(result instanceof StreamFault) || result.code !== "unavailable") return [result, isRetry];
      yield* this.process.sleep(100 * millisecond);
    }
  }

  private expect(name: string, what: string, result: unknown, expected: unknown): void {
    const found = result instanceof StreamFault ? result.code : result;
    if (JSON.stringify(found) === JSON.stringify(expected)) return;
    const message = `stream ${name}: ${what} is ${JSON.stringify(found)}, not ${JSON.stringify(expected)}`;
    const about = [`stream ${name}`];
    this.process.run.world.fail({
      checker: "namespace-is-right",
      kind: "safety",
      message,
      explanation: "",
      about,
    });
  }

  private *create(name: string): Task<void> {
    const { store, run } = this.process;
    const model = run.models.add(name);
    const [result, isRetry] = yield* this.retried(name, "creates", () =>
      store.create(name, `${run.world.now()}`),
    );
    if (!isRetry) this.expect(name, "the result of its creation", result, true);
    // A writer of its predecessor may have taken it over before the response arrived. The model checks its updates.
    if (model.lastCompleted === 0)
      this.expect(name, "its first transaction id", run.models.textAt(name, "maxtxid"), "0");
    run.created.add(model);
    if (this.process.draw(3) !== 0) return;
    const [again] = yield* this.retried(name, "creates the existing", () => store.create(name));
    this.expect(name, "the result of creating it again", again, false);
  }

  private *delete(name: string): Task<void> {
    const { process } = this;
    const { models, cluster } = process.run;
    const model = models.streams.get(name);
    if (model !== undefined && process.draw(2) === 0) yield* attempt(name, this.abandonLedger(name));
    if (model !== undefined && process.draw(2) === 0) yield* attempt(name, this.lockUntilDeletion(name));
    if (model !== undefined) model.isDeleted = true;
    const [result, isRetry] = yield* this.retried(name, "deletes", () => deleteStream(process, name));
    if (!isRetry) this.expect(name, "the result of its deletion", result, undefined);
    process.run.deletedAt.set(name, process.run.world.now());
    const isLeft = cluster.ensemble.view(`${namespace}/${name}/<default>`) !== undefined;
    this.expect(name, "the existence of its metadata after its deletion", isLeft, false);
    const ledgers = (model?.segments ?? [])
      .map(({ node }) => node.ledgerId)
      .filter((id) => models.ledgers.has(id));
    this.expect(name, "the list of its ledgers after its deletion", ledgers.map(String), []);
    const stale = process.pick<() => Task<unknown>>([
      () => deleteStream(process, name),
      () => truncateStream(process, name, startOf(2)),
      () => wait((done) => StreamWriter.open(process, name, process.run.settings.config, done)),
    ]);
    const [late] = yield* this.retried(name, "uses the deleted", stale);
    const found = late instanceof StreamFault ? late : "success";
    this.expect(name, "the result of a call after its deletion", found, "no-such-stream");
  }

  /** Takes a reader's lock, and releases it just before the transaction that would delete it. */
  private *lockUntilDeletion(stream: string): Task<void> {
    const { metadata } = this.process;
    const path = `${namespace}/${stream}/<default>/readLock/member_`;
    const lock = yield* wait<string>((done) =>
      metadata.create(path, new Uint8Array(0), "ephemeral-sequential", done),
    );
    let isHeld = true;
    inject(metadata, "multi", "released-lock", (multi, operations, done) => {
      if (!isHeld || !operations.some(({ path }) => path === lock)) return multi(operations, done);
      isHeld = false;
      metadata.remove(lock, -1, () => multi(operations, done));
    });
  }

  /** Does what a writer does that crashes just before it starts a segment. */
  private *abandonLedger(stream: string): Task<void> {
    const { process } = this;
    this.activity = `the administrator takes over stream ${stream}`;
    const end = yield* takeOver(process, stream, yield* process.store.read(stream));
    yield* createNextLedger(process, { stream, config: process.run.settings.config }, end);
  }

  private *list(): Task<void> {
    const [names] = yield* this.retried("*", "lists", () => this.process.store.listNested());
    const expected = plans.map(({ name }) => name).filter((name) => this.exists(name));
    this.expect("*", "the list of streams", names, expected.sort());
  }

  private *checkRefusals(): Task<void> {
    const { process } = this;
    const { store, metadata } = process;
    const taken = process.pick(["orders", "audit/2026/q1", tenant]);
    const [again] = yield* this.retried(taken, "creates the existing", () => store.create(taken));
    this.expect(taken, "the result of creating it again", again, false);
    const invalid = process.pick(["", ".hidden", "<a", "a b", "a/<default>", "a/../b", "x".repeat(513)]);
    try {
      this.expect(invalid, "the result of its creation", yield* store.create(invalid), "bad-configuration");
    } catch (error) {
      this.expect(invalid, "its creation's error", (error as LogError).code, "bad-configuration");
      if (!(error instanceof LogError)) throw error;
    }
    const [missing] = yield* this.retried("missing", "deletes", () => deleteStream(process, "missing"));
    this.expect("missing", "the result of its deletion", missing, "no-such-stream");
    const [none] = yield* this.retried("*", "lists", () => new StreamStore(metadata, "/nowhere").list());
    this.expect("*", "the list of a missing namespace", none, "no-such-stream");
    const [bound] = yield* this.retried("*", "finds the binding of", () =>
      findBinding(metadata, `${namespace}/audit/x`),
    );
    this.expect("*", "the inherited binding", bound, { binding, path: namespace });
  }

  /** Writes a segment of one record with each clock error, in days. */
  private *writeSegments(errors: readonly number[]): Task<void> {
    const { store, ledgers, run } = this.process;
    const config = { ...run.settings.config, retention: { span: undefined, truncatedOnly: false } };
    for (const error of errors) {
      const clock = this.wrongClock(error);
      const writer = yield* wait<StreamWriter>((done) =>
        StreamWriter.open({ clock, store, ledgers }, scratch, config, done),
      );
      try {
        yield* wait((done) => writer.append(bytesOf("r"), 1n, done));
      } finally {
        yield* wait((done) => writer.close(done));
      }
    }
  }

  private wrongClock(errorDays: number): Clock {
    const { clock } = this.process;
    return {
      monotonic: () => clock.monotonic(),
      wall: () => clock.wall() + errorDays * day,
      at: (deadline, fire) => clock.at(deadline, fire),
      soon: (fire) => clock.soon(fire),
    };
  }

  private *expectAfterRetention(errorDays: number, span: Micros, segments: number): Task<void> {
    const { store, ledgers } = this.process;
    const ports = { clock: this.wrongClock(errorDays), store, ledgers };
    const fault = yield* attempt(scratch, removeExpired(ports, scratch, { span, truncatedOnly: false }));
    const left = fault ?? (yield* attempt(scratch, store.completedNames(scratch)));
    if (Array.isArray(left))
      this.expect(scratch, "the number of its segments after retention", left.length, segments);
  }

  /** Two accidents: segments are completed while clocks are wrong, and a stream is replaced under a reader. */
  private *replaceStream(): Task<void> {
    const { process } = this;
    const create = () => this.retried(scratch, "creates", () => process.store.create(scratch));
    yield* create();
    if ((yield* attempt(scratch, this.writeSegments([2, -2, 0]))) instanceof StreamFault)
      return yield* this.delete(scratch);
    // If idle streams expire, a follower may find no segment, and wait forever.
    const follow = process.draw(2) === 0 && process.run.settings.config.retention.expiresIdle !== true;
    const reader = new StreamReader(process, scratch, "start", { follow });
    const first = yield* attempt(scratch, reader.next());
    const { settings } = process.run;
    // The segments are new, although a writer whose clock is ahead finds their completion times old.
    if (settings.config.retention.expiresIdle !== true) yield* this.expectAfterRetention(4, day, 3);
    yield* this.delete(scratch);
    yield* create();
    // If a sweep has expired the first two segments, the reader has already delivered the whole stream.
    const hasUnread = !(first instanceof StreamFault) && (first?.[0]?.dlsn.segment ?? 3) < 3;
    if (hasUnread && (yield* attempt(scratch, reader.next())) === undefined)
      this.expect(scratch, "the result of its predecessor's reader", "the end", "no-such-stream");
    reader.close();
    yield* this.delete(scratch);
  }

  /**
   * An accident: a transaction is delayed while its stream is deleted, created again, and brought to the same names and
   * versions. It must not commit.
   */
  private *delayChange(): Task<void> {
    const { process } = this;
    const { clock, ledgers, run } = process;
    const change = process.pick(["reserves", "starts", "truncates", "forgets", "deletes"] as const);
    const { config } = run.settings;
    const admin = this;
    function* prepare(): Task<void> {
      if (change !== "deletes") yield* admin.writeSegments([0, 0]);
      if (change === "forgets") yield* truncateStream(process, scratch, startOf(2));
    }
    const delayed = new DelayedTransaction(process.metadata, change === "starts" ? 1 : 0);
    const ports = { clock, ledgers, store: new StreamStore(delayed.metadata, namespace) };
    function* stale(): Task<unknown> {
      if (change === "truncates") return yield* truncateStream(ports, scratch, startOf(2));
      if (change === "forgets")
        return yield* removeExpired(ports, scratch, { span: undefined, truncatedOnly: true });
      if (change === "deletes") return yield* deleteStream(ports, scratch);
      const writer = yield* wait<StreamWriter>((done) => StreamWriter.open(ports, scratch, config, done));
      return yield* wait((done) => writer.append(bytesOf("r"), 1n, done));
    }
    const create = () => this.retried(scratch, "creates", () => process.store.create(scratch));
    yield* create();
    if (
      (yield* attempt(scratch, prepare())) === undefined &&
      (yield* delayed.start(attempt(scratch, stale())))
    ) {
      yield* this.delete(scratch);
      yield* create();
      yield* attempt(scratch, prepare());
      if (change === "starts") yield* attempt(scratch, this.abandonLedger(scratch));
      run.world.world.count("stream-change-delayed");
      const what = `the commit of a transaction that ${change}, and was meant for its predecessor,`;
      this.expect(scratch, what, yield* delayed.release(), false);
    }
    yield* this.delete(scratch);
  }

  /**
   * An accident: a stream is restored from a backup, and its segment is corrupt, or names a ledger whose id now
   * belongs to another stream. It cannot be written, and its deletion leaves that ledger alone.
   */
  private *restoreStaleStream(): Task<void> {
    const { process } = this;
    const { store, metadata, run } = process;
    const ledgerId = run.models.streams.get("orders")?.segments.at(-1)?.node.ledgerId;
    if (ledgerId === undefined) return;
    yield* this.retried(scratch, "creates", () => store.create(scratch));
    const path = `${store.pathOf(scratch)}/ledgers/${segmentNodeName("inprogress", 1)}`;
    const stale = `5;${ledgerId};0;1;0;0;-1`;
    yield* this.retried(scratch, "restores", () =>
      wait((done) => metadata.create(path, bytesOf(""), "persistent", done)),
    );
    for (const text of [process.pick(["5;x", "9;1;0;1", "5;1;0"]), stale]) {
      yield* this.retried(scratch, "restores", function* () {
        const { stat } = yield* wait<Znode>((done) => metadata.get(path, done));
        yield* wait((done) => metadata.set(path, bytesOf(text), stat.version, done));
      });
      const open = (): Task<unknown> =>
        wait((done) => StreamWriter.open(process, scratch, run.settings.config, done));
      const [result] = yield* this.retried(scratch, "opens", open);
      const found = result instanceof StreamFault ? result : "a writer";
      if (run.models.ledgers.has(ledgerId))
        this.expect(scratch, "the result of opening it", found, "damaged");
    }
    yield* this.delete(scratch);
  }
}
