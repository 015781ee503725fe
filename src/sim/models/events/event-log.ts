import type { Call, Done } from "../../../core/base/task.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { AppendResult, Client } from "../../../core/client/client.ts";
import type { Target } from "../../../core/client/client-event.ts";
import type { LogEntry } from "../../../core/commitlog/protocol.ts";
import type { EventLog } from "../../../core/events/event-calls.ts";
import { type CommitPage, eventsProgram } from "../../../core/events/format.ts";
import type { ReadWindow } from "../../../core/events/read-window.ts";
import { jsonOutcome } from "../../../core/program/json-outcome.ts";

/** A client of the log, and the window of its reads. */
export interface EventSession {
  readonly client: Client;
  readonly window: ReadWindow;
}

/** The log of one call, on the client's state machine. @param target the node that answers queries. */
export function eventLog(
  { client, window }: EventSession,
  timeout: Micros,
  target: Target = "any",
): EventLog {
  const call =
    <R, T>(send: (options: { timeout: Micros }, done: Done<R>) => void, pick: (response: R) => T): Call<T> =>
    (done) =>
      void send({ timeout }, (error, response) =>
        done(error, error === undefined ? pick(response) : (undefined as T)),
      );
  return {
    append: (body) =>
      call<AppendResult, Uint8Array | undefined>(
        (options, done) => client.append([body], options, done),
        ({ outcomes }) => outcomes?.[0],
      ),
    query: (query) => {
      const input = new TextEncoder().encode(JSON.stringify(query));
      const send = call(
        (options, done) =>
          client.query(
            { program: eventsProgram, input },
            { ...options, target, measuresSilence: true },
            done,
          ),
        jsonOutcome<CommitPage>,
      );
      return (done) => window.send({ timeout, call: send }, done);
    },
    get: (index, bytes) => (done) =>
      window.send<LogEntry>(
        {
          timeout,
          bytes,
          call: (got) => client.get(index, { timeout, measuresSilence: true }, got),
          sizeOf: ({ body }) => body.length,
        },
        done,
      ),
  };
}
