// Six sessions contend for two rows, and read whatever could differ between two runs.
import { connect } from "./sessions.js";

const pick = (...choices) => choices[Math.floor(Math.random() * choices.length)];
const statement = () =>
  pick(
    `update t set n = n + 1 where id = ${pick(1, 2)} returning n, ctid, xmin, clock_timestamp()`,
    `insert into t values (${pick(1, 2)}, 0) on conflict (id) do update set n = 99 * random() returning *`,
    `select *, xmax from t where id = ${pick(1, 2)} for ${pick("share", "update", "update skip locked")}`,
    `select pg_advisory_xact_lock${pick("", "_shared")}(1), txid_current()`,
    "select pg_notify('news', gen_random_uuid() || ' ' || current_timestamp), pg_sleep(random() / 50)",
  );

export default async function client(sim) {
  const sessions = [];
  const open = async (client) => {
    const options = `-c deadlock_timeout=4 -c lock_timeout=${client % 2 === 0 ? 8 : 200}`;
    const session = await connect({
      options,
      ssl: pick(true, false),
      connectionTimeoutMillis: 500,
      query_timeout: 2_000,
    });
    session.client.on("notification", () => sim.sometimes(true, "a notification arrives"));
    await session("listen news");
    return session;
  };
  const step = async ({ client }) => {
    sessions[client] ??= await open(client).catch(() => undefined);
    const session = sessions[client];
    if (session === undefined) return;
    const begin = `begin isolation level ${pick("read committed", "read committed", "serializable")}`;
    for (const sql of [begin, statement(), statement(), statement(), "commit", statement()]) {
      const result = await session(sql);
      for (const code of ["40P01", "40001", "55P03"]) sim.sometimes(result === code, `error ${code}`);
    }
    if ((await session("select 1")) === 1) return;
    session.client.connection.stream.destroy();
    sessions[client] = undefined;
  };
  await sim.clients(6, step, { pauseMs: 30 });
}
