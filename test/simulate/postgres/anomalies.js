// Races two transactions with random timing, and returns the anomalies that appear at each isolation level.
import { connect } from "./sessions.js";

const read = (id) => `select n from t where id = ${id}`;
const sum = "select sum(n)::int from t";

/** Both rows start at 10. `occurred` gets the results of the committed transactions, and the final sum. */
const anomalies = {
  "dirty read": {
    work: async (sql, id) =>
      id === 1 ? [await sql("update t set n = -1"), await sql("update t set n = 0")] : sql(read(1)),
    occurred: (results) => results.includes(-1),
  },
  "lost update": {
    work: async (sql) => sql(`update t set n = ${(await sql(read(1))) + 1} where id = 1`),
    occurred: (results, total) => total !== 20 + results.length,
  },
  "read skew": {
    work: async (sql, id) =>
      id === 1
        ? sql("update t set n = n + 2 * id - 3 returning 20")
        : (await sql(read(1))) + (await sql(read(2))),
    occurred: (results) => results.some((seen) => seen !== 20),
  },
  "write skew": {
    work: async (sql, id) => (await sql(sum)) === 20 && sql(`update t set n = 0 where id = ${id}`),
    occurred: (_, total) => total === 0,
  },
};

export default async function client(sim) {
  const sessions = [await connect(), await connect()];
  const found = {};
  for (const level of ["read uncommitted", "read committed", "repeatable read", "serializable"]) {
    found[level] = [];
    for (const [name, { work, occurred }] of Object.entries(anomalies)) {
      const transact = async (session, i) => {
        const sql = (text) => sim.sleep(Math.random() * 30).then(() => session(text));
        session.error = undefined;
        await session(`begin isolation level ${level}`);
        const result = await work(sql, i + 1);
        await session("commit");
        sim.always([undefined, "40001"].includes(session.error?.code), "only serialization fails");
        return session.error === undefined ? [result] : [];
      };
      for (let round = 0; round < 20 && !found[level].includes(name); round++) {
        await sessions[0]("update t set n = 10");
        const results = (await Promise.all(sessions.map(transact))).flat();
        if (occurred(results, await sessions[0](sum))) found[level].push(name);
      }
    }
  }
  return found;
}
