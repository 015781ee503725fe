import type { Call, Done } from "./task.ts";

/**
 * Lets concurrent callers share a call, with at most one in flight. Each receives the result of one that started
 * after its own request, so that result is as recent as its own would be.
 */
export function sharedCall<T>(call: Call<T>): Call<T> {
  let waiting: Done<T>[] = [];
  let isInFlight = false;
  const start = (): void => {
    const callers = waiting;
    waiting = [];
    isInFlight = callers.length > 0;
    if (!isInFlight) return;
    call((error, value) => {
      start();
      for (const done of callers) done(error, value);
    });
  };
  return (done) => {
    waiting.push(done);
    if (!isInFlight) start();
  };
}
