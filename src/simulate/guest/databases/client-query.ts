import { deserialize, serialize } from "node:v8";
import type { Guest } from "../guest.ts";
import type { Queries, Query, QueryResult } from "../protocol.ts";
import type { RunState } from "../run/run-state.ts";
import { queryDatabase } from "./database.ts";
import { formatValue, StatementLog } from "./statement-log.ts";

/** Time must pass, or a client that polls in a loop would stop the clock. */
const queryMicros = 1_000;

/** The client's `sim.query`. */
export function createQuery(run: RunState, client: Guest): Queries["query"] {
  const { realm } = client;
  const { name } = client.host;
  return (host, statement, parameters = []) =>
    new realm.Promise((resolve, reject) => {
      const query: Query = deserialize(serialize({ host, statement, parameters }));
      const log = new StatementLog(run.timeline, name, String(host), name);
      const entry = log.begin(String(statement), [query.parameters].flat());
      // Created here for the caller's stack.
      const failure = new realm.Error();
      const settle = client.scoped((result: QueryResult) => {
        if ("value" in result) return resolve(realm.adopt(deserialize(serialize(result.value))));
        const stack = failure.stack?.replace(/.*/, () => `Error: ${result.error.message}`);
        reject(Object.assign(failure, result.error, { stack }));
      });
      const onResult = (result: QueryResult): void => {
        if ("value" in result) log.succeeded(entry, formatValue(result.value));
        else log.failed(entry, result.error.message);
        if ("value" in result) run.timeline.activity.queries.add(run.now);
        client.witness(
          JSON.stringify(result, (_, value) => (typeof value === "bigint" ? `${value}` : value)),
        );
        client.later(queryMicros, () => settle(result));
      };
      run.after(0, () => queryDatabase(query, onResult, (blockers) => log.waits(entry, blockers)));
    });
}
