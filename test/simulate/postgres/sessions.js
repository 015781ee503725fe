import pg from "pg";

/** @returns a function that resolves to the first value of a statement's result, or to the code of its error. */
export async function connect(options = {}) {
  const client = new pg.Client({ host: "db", user: "postgres", ...options });
  const session = (text, values) =>
    client.query({ text, values, rowMode: "array" }).then(
      (results) => [results].flat().at(-1).rows[0]?.[0],
      (error) => {
        session.error = error;
        return error.code ?? error.message;
      },
    );
  session.client = client;
  session.lost = new Promise((resolve) =>
    client.on("error", (error) => resolve(error.code ?? error.message)),
  );
  await client.connect();
  return session;
}

/** The result, and the simulated seconds that it took, to one decimal. */
export async function timed(promise) {
  const start = Date.now();
  return [await promise, Math.round((Date.now() - start) / 100) / 10];
}
