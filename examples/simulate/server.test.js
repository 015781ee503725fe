import assert from "node:assert/strict";
import { test } from "node:test";
import { simulate } from "quorumlog/simulate";

test("keeps the notes that it acknowledged", () =>
  simulate({
    hosts: { notes: "./server.js" },
    faults: { crashNode: "3s", powerLoss: "5s" },
    async client(sim) {
      const url = (n) => `http://notes:8080/${n}`;
      const saved = [];
      for (let n = 1; sim.faulty; n++) {
        const request = { method: "PUT", body: `note ${n}`, signal: AbortSignal.timeout(500) };
        const response = await fetch(url(n), request).catch(() => undefined);
        if (response?.ok) saved.push(n);
        await sim.sleep(250);
      }
      await sim.sleep(5000); // The host restarts, and broken connections expire.
      const lost = [];
      for (const n of saved) if ((await (await fetch(url(n))).text()) !== `note ${n}`) lost.push(n);
      return lost;
    },
    check: (lost) => assert.deepEqual(lost, [], "acknowledged notes were lost"),
  }));
