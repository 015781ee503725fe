import type { Queries } from "../guest/protocol.ts";
import { inTestContext } from "../jest.ts";
import type { Ask } from "../pool.ts";

/** Lends `run.query` to a check. Its queries run one at a time, and end before the child runs another seed. */
export async function withQueries<Verdict>(
  ask: Ask,
  check: (query: Queries["query"]) => Promise<Verdict>,
): Promise<Verdict> {
  let previous: Promise<unknown> = Promise.resolve();
  let isOver = false;
  try {
    return await check(async (host, statement, parameters = []) => {
      if (isOver) throw new Error("query was called after check had returned. Is an `await` missing?");
      const asked = previous.then(() => ask({ host, statement, parameters }));
      previous = asked.catch(() => undefined);
      const reply = await asked;
      if (reply.type !== "answer")
        throw new Error(
          `The simulator failed during a query.\n${reply.type === "death" ? reply.stderr : ""}`,
        );
      const { result } = reply;
      if ("error" in result) throw Object.assign(new Error(result.error.message), result.error);
      return inTestContext(result.value) as never;
    });
  } finally {
    isOver = true;
    await previous;
  }
}
