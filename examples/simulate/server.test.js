import { test } from "node:test";
import { simulate } from "quorumlog/simulate";

test("keeps the notes that it acknowledged", () =>
  simulate({
    hosts: { notes: "./server.js" },
    faults: "mixed",
    setup() {},
    async client(sim) {
      const url = (id) => `http://notes:8080/${id}`;
      const history = sim.history();
      const save = async ({ id }) => {
        const body = `note ${id}`;
        await history.write(id, body, (signal) => fetch(url(id), { method: "PUT", body, signal }));
      };
      await sim.clients(2, save, { pauseMs: 750 });
      await history.checkNoLostWrites((id, signal) => fetch(url(id), { signal }));
    },
  }));
