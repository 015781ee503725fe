/** The client's requests and loops. `createRequests` runs `inRealm`. */
import type { HistoryOptions, Operation, Send, Workloads } from "./types.ts";

type Answer = Pick<Operation, "outcome" | "result" | "error">;

export interface Requests {
  readonly clients: Workloads["clients"];
  /** @param type of the operation, on which the meaning of some answers depends. */
  send(type: string, send: Send, options: HistoryOptions): Promise<Answer>;
  /** Sends two copies at once. The answer is the one that shows the most effect. */
  sendTwice(type: string, send: Send, options: HistoryOptions): Promise<Answer>;
  /** Sends until it succeeds, or has failed for long without faults. */
  sendUntilOk(type: string, send: Send, options: HistoryOptions): Promise<Answer>;
  retry(send: Send, options: HistoryOptions): Promise<unknown>;
}

interface RequestPorts {
  isFaulty(): boolean;
  countPendingLoops(change: 1 | -1): void;
  /** Records an attempt that may never have reached the network. */
  noteUnsent(text: string): void;
}

export function createRequests({ isFaulty, countPendingLoops, noteUnsent }: RequestPorts): Requests {
  const retryPauseMs = 200;
  const recoveryMsMax = 30_000;
  let steps = 0;
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

  const interpret = async (type: string, result: unknown): Promise<Answer> => {
    const isWrite = type === "add" || type === "write";
    // `instanceof` would load fetch, and miss the responses of packages that implement it.
    if (Object.prototype.toString.call(result) !== "[object Response]")
      return isWrite && result === false
        ? { outcome: "unknown", error: "it returned false" }
        : { outcome: "ok", result };
    const response = result as Response;
    const { status, ok, headers } = response;
    const body = isWrite && response.bodyUsed ? "" : await response.text();
    if (type === "read" && status === 404) return { outcome: "ok", result: undefined };
    if (type === "compareAndSet" && (ok || status === 409 || status === 412))
      return { outcome: "ok", result: ok };
    if (!ok)
      return {
        outcome: status >= 400 && status < 500 && status !== 408 ? "rejected" : "unknown",
        error: `status ${status}`,
      };
    try {
      return {
        outcome: "ok",
        result: /json/.test(headers.get("content-type") ?? "") ? JSON.parse(body) : body,
      };
    } catch {
      // A corrupt value is a result that the checks must see.
      return { outcome: "ok", result: body };
    }
  };

  const attempt = async (
    type: string,
    send: Send,
    { timeoutMs = 1_000, isRejected }: HistoryOptions,
  ): Promise<Answer> => {
    if (typeof send !== "function")
      throw new TypeError(
        `${type} needs a function that makes the request, such as (signal) => fetch(url, { signal }).`,
      );
    const controller = new AbortController();
    let timer: NodeJS.Timeout | undefined;
    try {
      return await new Promise((resolve, reject) => {
        timer = setTimeout(() => {
          resolve({ outcome: "unknown", error: `no answer within ${timeoutMs} ms` });
          controller.abort();
        }, timeoutMs);
        Promise.resolve(send(controller.signal))
          .then((result) => interpret(type, result))
          .then(resolve, reject);
      });
    } catch (error) {
      const { name, message = error, cause } = Object(error);
      // No fault causes these.
      if (name === "ReferenceError" || name === "AssertionError") throw error;
      // Probably a mistake in the test: the network errors of fetch have a cause.
      if (name === "TypeError" && cause === undefined)
        noteUnsent(`cannot complete ${type}: ${name}: ${message}`);
      return {
        outcome: isRejected?.(error) ? "rejected" : "unknown",
        error: String(cause?.message || message),
      };
    } finally {
      clearTimeout(timer);
    }
  };

  return {
    async send(type, send, options) {
      let answer = await attempt(type, send, options);
      for (let n = 1; n < (options.attempts ?? 1) && answer.outcome === "unknown"; n++) {
        await sleep(retryPauseMs);
        const next = await attempt(type, send, options);
        // A refusal says nothing about the earlier attempts, and may even be due to one of them.
        if (next.outcome === "rejected" || (type === "compareAndSet" && next.result === false)) break;
        answer = next;
      }
      return answer;
    },
    async sendTwice(type, send, options) {
      const [first, second] = await Promise.all([
        this.send(type, send, options),
        this.send(type, send, options),
      ]);
      const effectOf = ({ outcome, result }: Answer): number => {
        if (outcome === "unknown") return 1;
        return outcome === "ok" && !(type === "compareAndSet" && result === false) ? 2 : 0;
      };
      return effectOf(second) > effectOf(first) ? second : first;
    },
    async sendUntilOk(type, send, options) {
      // The pauses grow, so that a request that can never succeed is reported quickly.
      for (let since = performance.now(); ; await sleep(retryPauseMs + (performance.now() - since) / 2)) {
        const { outcome, result, error } = await attempt(type, send, options);
        if (outcome === "ok") return { outcome, result };
        if (isFaulty()) since = performance.now();
        if (performance.now() - since > recoveryMsMax)
          return {
            outcome,
            error: `the request kept failing for ${recoveryMsMax / 1_000} s after the faults had ended: ${error}`,
          };
      }
    },
    async retry(send, options) {
      const { result, error } = await this.sendUntilOk("sim.retry", send, options);
      if (error !== undefined) throw new Error(error);
      return result;
    },
    async clients(count, step, { pauseMs = 100 } = {}) {
      if (!Number.isInteger(count) || count < 1 || typeof step !== "function" || !(pauseMs >= 0))
        throw new TypeError("sim.clients takes a number of clients, a function, and optionally { pauseMs }.");
      let completed = 0;
      countPendingLoops(1);
      const loop = async (_: unknown, client: number): Promise<void> => {
        for (let n = 0; n === 0 || isFaulty(); n++) {
          try {
            await step({ client, n, id: `id${++steps}` });
          } finally {
            if (++completed === 1) countPendingLoops(-1);
          }
          await sleep(2 * pauseMs * Math.random());
        }
      };
      await Promise.all(Array.from({ length: count }, loop));
    },
  };
}
