/** Runs two requests from the same state: one after the other, or interleaved. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { StreamEnd } from "../net/interceptor.ts";
import { clientName } from "../run/timeline.ts";
import { decodeRecord } from "../tls/handshake.ts";
import { likelySide } from "./attribution.ts";
import type { Context } from "./context.ts";
import { changedRows, type State } from "./data.ts";
import type { HttpRequest } from "./http-message.ts";
import type { Point, StepName, Trace } from "./points.ts";
import type { Recorded } from "./recorder.ts";
import { type Answer, isSuccess } from "./service.ts";
import { quietMin, type Side, type Step } from "./steps.ts";
import { RedisStore } from "./stores/redis.ts";
import type { Changes, Row } from "./stores/store.ts";
import { sleep, type Task, until } from "./task.ts";

export type BySide<Value> = Readonly<Record<Side, Value>>;

export interface Pair {
  readonly recorded: BySide<Recorded>;
  /** As they are sent. */
  readonly requests: BySide<HttpRequest>;
  readonly origins: BySide<string>;
  /** Whether B is A again, so that the two orders are alike. */
  readonly isDouble: boolean;
  readonly base: State;
  /** The tables that both requests merely renew. See `renewedTables`. */
  readonly renewed: readonly string[];
  /** See `Caches`. */
  readonly probes: readonly Recorded[];
  /** Whether the service restarts before each run, to clear its memory. */
  readonly restarts: boolean;
}

export interface Outcome {
  readonly answers: BySide<Pick<Answer, "status" | "body">>;
  readonly changes: Changes<Row>;
  /** A row for the response to each probe. */
  readonly probed: readonly Row[];
  readonly exits: readonly string[];
  readonly steps: readonly Step[];
}

export interface SerialRun extends Outcome {
  readonly first: Side;
  /** What the first request changed. */
  readonly alone: Changes<Row>;
  readonly traces: BySide<Trace>;
}

export interface Trial extends Outcome {
  /** False if the request did not reach the point. */
  readonly wasInterrupted: boolean;
  /** The Redis keys with a time to live that it had written by then. */
  readonly expiries: ReturnType<RedisStore["newExpiries"]>;
}

export const otherSide: BySide<Side> = { A: "B", B: "A" };
/** Lets the steps that were already on their way arrive. */
const networkTime: Micros = 10 * millisecond;
/** How long a request may take to reach its point, besides ten times its usual duration. */
const reachWithin: Micros = 6 * second;

export class Runner {
  private readonly context: Context;
  private readonly pair: Pair;
  private readonly quiet: Micros;

  constructor(context: Context, pair: Pair) {
    this.context = context;
    this.pair = pair;
    this.quiet = Math.max(pair.recorded.A.quiet, pair.recorded.B.quiet);
  }

  /** @param isHurried sends the second request as soon as the first has its response, without waiting for workers. */
  *serial(first: Side, isHurried = false): Task<SerialRun> {
    const { log, data } = this.context;
    yield* this.reset();
    const one = yield* this.alone(first);
    if (!isHurried) yield* log.settle(this.quiet);
    const alone = isHurried ? { removed: [], added: [] } : changedRows(this.pair.base, yield* data.capture());
    const two = yield* this.alone(otherSide[first]);
    const [a, b] = first === "A" ? [one, two] : [two, one];
    const outcome = yield* this.conclude({ A: a.answer, B: b.answer });
    return { ...outcome, first, alone, traces: { A: a.trace, B: b.trace } };
  }

  /** Repeats A. @returns the state before its last success, if it is refused after at least two. */
  *stateAtLimit(repeatsMax: number): Task<{ base: State; repeats: number } | "unrepeatable" | undefined> {
    const { log, data } = this.context;
    yield* this.reset();
    let last: State | undefined;
    for (let repeats = 0; repeats <= repeatsMax; repeats++) {
      const state = yield* data.capture();
      log.clear();
      const { answer } = yield* this.alone("A");
      yield* log.settle(this.quiet);
      if (!isSuccess(answer.status)) {
        if (last === undefined) return "unrepeatable";
        return repeats > 1 ? { base: last, repeats: repeats - 1 } : undefined;
      }
      last = state;
    }
    return undefined;
  }

  /**
   * Runs one request up to the point, the other until it ends or blocks, and then the rest.
   * @param stall passes before the other request is sent.
   */
  *interleaved(point: Point, serial: readonly SerialRun[], stall: Micros = 0): Task<Trial> {
    const { run, log, service } = this.context;
    const [first, second] = [point.side, otherSide[point.side]];
    yield* this.reset();
    if (point.holds === "nothing") return yield* this.timed(first, point.offset, serial);
    const hold = this.holdAt(point);
    log.attribute = () => first;
    const held = service.send(this.pair.requests[first]);
    const durationOf = (side: Side): Micros => Math.max(...serial.map(({ traces }) => traces[side].duration));
    yield* until(
      run,
      10 * durationOf(first) + reachWithin,
      () => hold.release !== undefined || held.endedAt !== undefined,
    );
    this.context.gate.rules = {};
    const expiries = this.newExpiries();
    yield* sleep(run, networkTime + stall);
    log.attribute = () => second;
    const other = service.send(this.pair.requests[second]);
    const waitsForLock = (): boolean =>
      log.steps.some(
        ({ by, event }) =>
          by === second &&
          event.kind === "statement" &&
          event.blockers !== undefined &&
          event.end === undefined,
      );
    yield* until(
      run,
      2 * durationOf(second) + 5 * quietMin,
      () => other.endedAt !== undefined || waitsForLock(),
    );
    yield* sleep(run, networkTime);
    const wasInterrupted = hold.release !== undefined && held.endedAt === undefined;
    const answers = first === "A" ? { A: held, B: other } : { A: other, B: held };
    this.attributeToRunning(answers, serial, { A: answers.A.sentAt, B: answers.B.sentAt });
    hold.release?.();
    return { ...(yield* this.conclude(answers)), wasInterrupted, expiries };
  }

  private *reset(): Task {
    const { data, service, log, exits, run } = this.context;
    log.attribute = () => undefined;
    yield* service.start();
    yield* data.restore(this.pair.base);
    if (this.pair.restarts) service.kill();
    // A start may write, too.
    if (yield* service.start()) {
      yield* log.settle(quietMin);
      yield* data.restore(this.pair.base);
    }
    log.clear();
    exits.length = 0;
    run.onTurn(clientName, run.now);
  }

  private *alone(side: Side): Task<{ answer: Answer; trace: Trace }> {
    const { run, log, gate, service } = this.context;
    yield* service.start();
    let arrivedAt = run.now;
    gate.rules = {
      holdsRead: ({ peer }) => {
        if (peer === clientName) arrivedAt = run.now;
        return false;
      },
    };
    log.attribute = () => side;
    const answer = service.send(this.pair.requests[side]);
    yield* service.finish(answer);
    gate.rules = {};
    const endedAt = answer.endedAt ?? run.now;
    const steps = log.steps.filter(
      ({ by, event }) => by === side && event.at >= answer.sentAt && event.at < endedAt,
    );
    return { answer, trace: { steps, arrivedAt, duration: endedAt - answer.sentAt } };
  }

  /** Both requests wait in the service's kernel, so that the delays of the network do not blur the offset. */
  private *timed(first: Side, offset: Micros, serial: readonly SerialRun[]): Task<Trial> {
    const { run, gate, service } = this.context;
    const releases: (() => void)[] = [];
    gate.rules = {
      holdsRead: ({ peer }, bytes, release) => {
        const record = decodeRecord(bytes);
        const isHello =
          typeof record === "object" ? record.message.type === "client-hello" : record === "incomplete";
        return peer === clientName && !isHello && releases.push(release) > 0;
      },
    };
    const early = offset >= 0 ? first : otherSide[first];
    const sent: Answer[] = [];
    for (const side of [early, otherSide[early]]) {
      sent.push(service.send(this.pair.requests[side]));
      yield* until(run, second, () => releases.length === sent.length);
      yield* sleep(run, networkTime);
    }
    gate.rules = {};
    const bySide = <Value>([one, two]: readonly Value[]): BySide<Value> =>
      (early === "A" ? { A: one, B: two } : { A: two, B: one }) as BySide<Value>;
    this.attributeToRunning(bySide(sent), serial, bySide([run.now, run.now + Math.abs(offset)]));
    for (const [i, release] of releases.entries()) run.after(i * Math.abs(offset), release);
    return { ...(yield* this.conclude(bySide(sent))), wasInterrupted: releases.length === 2, expiries: [] };
  }

  /** @returns an object that gets the function which ends the hold, once it has begun. */
  private holdAt(point: Point): { release?: () => void } {
    const { gate, run } = this.context;
    const hold: { release?: () => void } = {};
    let event: Step["event"] | undefined;
    this.onStep(point.side, point.after, (step) => {
      ({ event } = step);
    });
    const holdsIf = (isDue: boolean, release: () => void): boolean => {
      if (!isDue || hold.release !== undefined) return false;
      hold.release = release;
      return true;
    };
    const carriesReply = ({ host, localPort, peer }: StreamEnd): boolean =>
      event?.host === host &&
      event.to === peer &&
      (event.kind === "http" ||
        (event.end !== undefined && run.timeline.connectionAt(host, localPort, peer) === event.connection));
    gate.rules = {
      holdsWrite: ({ host, peer, dialledPort }, _, release) =>
        point.holds === "write" &&
        holdsIf(
          event?.end !== undefined && host === point.from && peer === point.to && dialledPort !== undefined,
          release,
        ),
      holdsRead: (end, _, release) => point.holds === "reply" && holdsIf(carriesReply(end), release),
      holdsCommit: (connection, release) =>
        point.holds === "commit" &&
        holdsIf(event?.kind === "statement" && event.connection === connection, release),
    };
    return hold;
  }

  private onStep(side: Side, { shape, nth }: StepName, act: (step: Step) => void): void {
    let seen = 0;
    this.context.log.onStep = (step) => {
      if (step.by === side && step.shape === shape && seen++ === nth) act(step);
    };
  }

  private attributeToRunning(
    answers: BySide<Answer>,
    serial: readonly SerialRun[],
    arrivals: BySide<Micros>,
  ): void {
    const { log, run, service } = this.context;
    log.attribute = (step) => {
      const { host } = step.event;
      const sides = (["A", "B"] as const).filter((side) => arrivals[side] <= run.now);
      const onHost = sides.filter(
        (side) => service.otherInstanceOf(host) === host || this.pair.requests[side].host === host,
      );
      const running = onHost.filter((side) => answers[side].endedAt === undefined);
      const candidates = (running.length > 0 ? running : onHost).map((side) => ({
        side,
        arrivedAt: arrivals[side],
        traces: serial.flatMap(({ traces }) => (this.pair.isDouble ? [traces.A, traces.B] : [traces[side]])),
      }));
      return likelySide(step, log.steps, candidates);
    };
  }

  private newExpiries(): Trial["expiries"] {
    return this.context.data.stores.flatMap((store) =>
      store instanceof RedisStore ? store.newExpiries() : [],
    );
  }

  private *conclude(answers: BySide<Answer>): Task<Outcome> {
    const { log, data, service } = this.context;
    yield* service.finish(answers.A, answers.B);
    yield* log.settle(this.quiet);
    log.onStep = undefined;
    log.attribute = () => undefined;
    const [steps, exits] = [[...log.steps], [...this.context.exits]];
    yield* service.start();
    const changes = changedRows(this.pair.base, yield* data.capture());
    const probed: Row[] = [];
    for (const { request } of this.pair.probes) {
      const answer = service.send(request);
      yield* service.finish(answer);
      probed.push({
        table: `a later ${request.method} ${request.path}`,
        cells: { status: answer.status, body: answer.body },
      });
    }
    if (probed.length > 0) yield* log.settle(this.quiet);
    return { answers, changes, probed, exits, steps };
  }
}
