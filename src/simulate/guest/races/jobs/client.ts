/**
 * Takes the place of a `JobsClient` in a simulated process. Each call is a statement of the timeline, which the search
 * can hold like a command of Redis. See src/prod/clients/jobs/race-search.ts.
 */
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { CancelHandle } from "../../../../core/client/client.ts";
import type { Write } from "../../../../core/jobs/client/command-sender.ts";
import { closedError, type Reply } from "../../../../core/jobs/client/reply.ts";
import type { ReadCall } from "../../../../core/jobs/format/call-shapes.ts";
import {
  isDenied,
  type Progress,
  type Taken,
  type WriteArgument,
} from "../../../../core/jobs/format/calls.ts";
import { formatValue, StatementLog } from "../../databases/statement-log.ts";
import type { Guest } from "../../guest.ts";
import type { StreamEnd } from "../../net/interceptor.ts";
import type { Statement } from "../../protocol.ts";
import { jobsTarget } from "../queues.ts";
import type { Time } from "../task.ts";
import type { JobsCluster, Response } from "./cluster.ts";

/** BullMQ opens a connection to Redis for each queue, and another for a wait. These stand for them. */
interface Channel {
  readonly log: StatementLog;
  readonly end: StreamEnd;
  /** The calls of the latest turn that have not been executed. They keep their order while one of them is held. */
  batch: { readonly madeAt: Micros; readonly calls: (() => void)[] } | undefined;
}

interface Call {
  readonly name: string;
  readonly channel: Channel;
  /** See `JobsStore.footprint`. */
  readonly text: string;
  readonly values: readonly unknown[];
  readonly done: Reply<unknown>;
}

/** Each way. */
const latency: Micros = millisecond / 4;
/** Beyond the ports of TCP. */
let lastPort = 65_535;

export class SearchedJobsClient {
  isClosed = false;
  private readonly time: Time;
  private readonly guest: Guest;
  private readonly cluster: JobsCluster;
  private readonly channels = new Map<string, Channel>();
  private unanswered = 0;
  private onAnswered: (() => void) | undefined;

  constructor(time: Time, guest: Guest, cluster: JobsCluster) {
    this.time = time;
    this.guest = guest;
    this.cluster = cluster;
    guest.ref();
  }

  write(write: Write, done: Reply<unknown>): void {
    const { name, queue, argument } = write;
    const queues =
      name === "addFlow" ? (argument as WriteArgument<"addFlow">).jobs.map(([one]) => one) : [queue];
    const call = this.callOf(name, queue, [true, ...new Set(queues)], done);
    const callerMs = Math.floor(this.guest.wallMs());
    const execute = (): Response => this.cluster.write(write, callerMs);
    this.unanswered += 1;
    // These have no counterpart on Redis, and change no job.
    if (name === "announce" || name === "wake") this.after(latency, () => this.reply(call, execute()));
    else this.send(call, (statement) => this.finish(call, statement, execute()));
  }

  read(name: string, queue: string, argument: object, done: Reply<unknown>): void {
    const call = this.callOf(name, queue, [false, queue], done);
    this.unanswered += 1;
    this.send(call, (statement) =>
      this.finish(call, statement, this.cluster.read([name, queue, argument] as ReadCall) as Response),
    );
  }

  wait(read: ReadCall, wait: Micros, done: Reply<unknown>): CancelHandle {
    const { cluster, guest } = this;
    const [name, queue] = read;
    let isCancelled = false;
    // A worker that is woken has claimed the wake-up, as on Redis.
    const call = this.callOf(
      name,
      queue,
      [name === "work", queue],
      (...reply) => isCancelled || done(...reply),
    );
    this.send(call, (statement) => {
      let isHeld = false;
      const end = (response: Response | undefined): void => {
        if (response !== undefined && cluster.waits.delete(check)) this.finish(call, statement, response);
      };
      const release = (): void => {
        isHeld = false;
        if (guest.alive) end(cluster.read(read));
      };
      const check = (): void => {
        if (!guest.alive) cluster.waits.delete(check);
        if (isHeld || isCancelled || !cluster.waits.has(check) || cluster.read(read) === undefined) return;
        isHeld = this.isHeld(call, release);
        if (!isHeld) release();
      };
      cluster.waits.add(check);
      this.after(wait, () => end({ result: name === "work" ? null : [], texts: [] }));
      release();
    });
    return {
      cancel: () => {
        isCancelled = true;
      },
    };
  }

  drainAndClose(done: (error: undefined, result: undefined) => void): void {
    this.onAnswered = () => {
      if (this.unanswered > 0) return;
      this.onAnswered = undefined;
      if (!this.isClosed) this.guest.unref();
      this.isClosed = true;
      done(undefined, undefined);
    };
    this.onAnswered();
  }

  private callOf(name: string, queue: string, values: Call["values"], done: Reply<unknown>): Call {
    if (this.isClosed) throw closedError();
    const { name: host, timeline } = this.guest.host;
    const channel = this.channels.getOrInsertComputed(`${isWait(name)} ${queue}`, () => {
      const port = ++lastPort;
      const connection = timeline.nameConnection(host, { port, to: jobsTarget });
      return {
        log: new StatementLog(timeline, host, jobsTarget, connection),
        end: { host, localPort: port, peer: jobsTarget, dialledPort: 0 },
        batch: undefined,
      };
    });
    return { name, channel, text: `${name} ${queue}`, values, done };
  }

  private send(call: Call, execute: (statement: Statement) => void): void {
    const { channel, text, values } = call;
    const { now } = this.time;
    // A held poll of one worker must not delay the other calls.
    const isOrdered = call.name !== "take" && !isWait(call.name);
    const batch = isOrdered && channel.batch?.madeAt === now ? channel.batch : { madeAt: now, calls: [] };
    if (isOrdered) channel.batch = batch;
    const run = (): void => {
      if (!this.guest.alive) return;
      execute(channel.log.begin(text, [], values));
      batch.calls.shift();
      batch.calls[0]?.();
    };
    const offer = (): void => void (this.isHeld(call, run) || run());
    if (batch.calls.push(offer) === 1) this.after(latency, offer);
  }

  private isHeld({ channel, text, values }: Call, release: () => void): boolean {
    const { host, to, connection } = channel.log;
    return (
      this.guest.host.interceptor?.holdsStatement({ host, to, connection, text, values }, release) === true
    );
  }

  private finish(call: Call, statement: Statement, response: Response): void {
    call.channel.log.succeeded(statement, resultText(call.name, response.result));
    const reply = (): void => this.reply(call, response);
    this.after(latency, () => {
      if (!this.guest.host.interceptor?.holdsRead(call.channel.end, new Uint8Array(), reply)) reply();
    });
  }

  private reply({ name, done }: Call, { result, texts }: Response): void {
    const { guest } = this;
    this.after(0, () =>
      guest.turn(() => {
        if (!isWait(name)) this.unanswered -= 1;
        done(undefined, guest.realm.adopt(result), guest.realm.adopt(texts));
        this.onAnswered?.();
      }),
    );
  }

  private after(delay: Micros, act: () => void): void {
    this.time.after(delay, () => this.guest.alive && act());
  }
}

function isWait(name: string): boolean {
  return name === "work" || name === "events";
}

/** A poll that has found nothing must have a result that `hasFoundNothing` knows. */
function resultText(name: string, result: unknown): string {
  if (isDenied(result)) return result.denied;
  if (name === "work") return result === null ? "null" : "a job";
  // The call that ends one job may take the next.
  const taken = name === "finish" ? (result as { readonly next?: Taken }).next : (result as Taken | null);
  if (/^(take|finish|postpone)$/.test(name)) return formatValue(taken?.job?.id ?? null);
  return formatValue(name === "sweep" ? (result as Progress).ids : result);
}
