import { LinkedQueue } from "../../base/linked-queue.ts";
import type { Micros } from "../../base/units.ts";
import type { CancelHandle } from "../../client/client.ts";
import { queryBytesMax } from "../../commitlog/limits.ts";
import { callsMax, jobsProgram } from "../format/limits.ts";
import { closedError, type JobsContext, mayPass, noTexts, type Reply, receive, retryDelay } from "./reply.ts";

interface Pending {
  readonly json: string;
  /** The number of the client's latest write before this call. */
  readonly afterWrite: number;
  /** How often its answer has referred to a deleted entry. */
  misses: number;
  readonly done: Reply<unknown>;
}

const sentMax = 8;
/** A text that was copied forward is found by the next attempt. One that is missing this often is lost. */
const missesMax = 3;
const encoder = new TextEncoder();

/** Sends a client's reads, each once the client's earlier writes have ended. Those of one turn share queries. */
export class QuerySender {
  private readonly context: JobsContext;
  private readonly hasSettled: (write: number) => boolean;
  private readonly queued = new LinkedQueue<Pending>();
  private sentCount = 0;
  private isFlushDue = false;

  constructor(context: JobsContext, hasSettled: (write: number) => boolean) {
    this.context = context;
    this.hasSettled = hasSettled;
  }

  /** @throws LogError `cancelled` if the client is closed. */
  submit(json: string, afterWrite: number, done: Reply<unknown>): void {
    if (this.context.isClosed) throw closedError();
    this.queued.push({ json, afterWrite, misses: 0, done });
    this.flushSoon();
  }

  /** Sends a query of its own, which the node may hold back for `wait`. @throws LogError like `submit`. */
  submitWaiting(json: string, wait: Micros, done: Reply<unknown>): CancelHandle {
    if (this.context.isClosed) throw closedError();
    return this.ask([json], wait, (error, results, texts) => done(error, results[0], texts));
  }

  flushSoon(): void {
    if (this.isFlushDue || this.queued.size === 0) return;
    this.isFlushDue = true;
    this.context.clock.soon(() => this.flush());
  }

  private flush(): void {
    const { queued } = this;
    this.isFlushDue = false;
    while (this.sentCount < sentMax) {
      const calls: Pending[] = [];
      let bytes = 2;
      for (
        let next = queued.first;
        next !== undefined && this.hasSettled(next.afterWrite);
        next = queued.first
      ) {
        bytes += 3 * next.json.length + 1;
        if (calls.length === callsMax || (calls.length > 0 && bytes > queryBytesMax)) break;
        calls.push(queued.shift() as Pending);
      }
      if (calls.length === 0) return;
      this.send(calls);
    }
  }

  private send(calls: readonly Pending[]): void {
    this.sentCount += 1;
    this.ask(
      calls.map(({ json }) => json),
      0,
      (error, results, texts) => {
        this.sentCount -= 1;
        const isIncomplete = texts.includes(undefined);
        const again = calls.filter((call, at) => {
          if (error === undefined && (at >= results.length || (isIncomplete && ++call.misses < missesMax)))
            return true;
          call.done(error, results[at], texts);
          return false;
        });
        for (const call of again.reverse()) this.queued.unshift(call);
        // The reads behind these would wait for as long again.
        if (error !== undefined || this.context.isClosed) this.failAll(error ?? closedError());
        else this.flushSoon();
      },
    );
  }

  /** After a cancellation, `done` is not called. */
  private ask(calls: readonly string[], wait: Micros, done: Reply<readonly unknown[]>): CancelHandle {
    const { context } = this;
    const { log, clock, timeout } = context;
    const query = { program: jobsProgram, input: encoder.encode(`[${calls.join()}]`) };
    const options = { timeout, target: "leader", measuresSilence: true, ...(wait > 0 && { wait }) } as const;
    let step: CancelHandle | undefined;
    let isCancelled = false;
    const reply: typeof done = (error, results, texts) => {
      if (isCancelled) return;
      if (error === undefined || !mayPass(context, error)) return done(error, results, texts);
      step = clock.at(clock.monotonic() + retryDelay, attempt);
    };
    const attempt = (): void => {
      try {
        step = log.query(query, options, (error, answer) =>
          error === undefined ? receive(context, answer, reply) : reply(error, [], noTexts),
        );
      } catch (error) {
        clock.soon(() => reply(error as Error, [], noTexts));
      }
    };
    attempt();
    return {
      cancel: () => {
        isCancelled = true;
        step?.cancel();
      },
    };
  }

  failAll(error: Error): void {
    for (const { done } of this.queued.take(() => true)) done(error, undefined, noTexts);
  }
}
