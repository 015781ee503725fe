import { LogError } from "../../../core/base/errors.ts";
import type { Call, Done } from "../../../core/base/task.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { AppendResult, Client } from "../../../core/client/client.ts";
import type { Target } from "../../../core/client/client-event.ts";
import type { LogEntry } from "../../../core/commitlog/protocol.ts";
import type { EventLog } from "../../../core/events/event-calls.ts";
import { type CommitPage, eventsProgram } from "../../../core/events/format.ts";
import type { Clock } from "../../../core/io/clock.ts";
import { jsonOutcome } from "../../../core/program/json-outcome.ts";

/** The log of one call, on the client's state machine. @param target the node that answers queries. */
export function eventLog(client: Client, clock: Clock, timeout: Micros, target: Target = "any"): EventLog {
  const deadline = clock.monotonic() + timeout;
  const call =
    <R, T>(send: (options: { timeout: Micros }, done: Done<R>) => void, pick: (response: R) => T): Call<T> =>
    (done) => {
      const left = deadline - clock.monotonic();
      if (left <= 0) return clock.soon(() => done(new LogError("timeout", "timed out"), undefined as T));
      send({ timeout: left }, (error, response) =>
        done(error, error === undefined ? pick(response) : (undefined as T)),
      );
    };
  return {
    append: (body) =>
      call<AppendResult, Uint8Array | undefined>(
        (options, done) => client.append([body], options, done),
        ({ outcomes }) => outcomes?.[0],
      ),
    query: (query) => {
      const input = new TextEncoder().encode(JSON.stringify(query));
      return call(
        (options, done) => client.query({ program: eventsProgram, input }, { ...options, target }, done),
        jsonOutcome<CommitPage>,
      );
    },
    get: (index) =>
      call<LogEntry, LogEntry>(
        (options, done) => client.get(index, options, done),
        (entry) => entry,
      ),
  };
}
