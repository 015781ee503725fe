import { expect } from "chai";
import * as fc from "fast-check";
import { ServerHealth } from "#core/io/server-health";

describe("the health of a client's servers", () => {
  it("gives every server a turn while all fail, and retries none without its pause", async () => {
    const attemptTimes = fc.array(fc.nat(50), { minLength: 30, maxLength: 60 });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 7 }), fc.nat(200), attemptTimes, (count, pause, times) => {
        let now = 0;
        const health = new ServerHealth({ monotonic: () => now }, { memory: 1_000, pause });
        const servers = Array.from({ length: count }, (_, n) => n);
        const tried = [];
        const failedAt = new Map();
        for (const time of times) {
          if (health.order(servers).length === 0)
            now = Math.min(...servers.map((id) => health.nextAttemptAt(id)));
          const [server] = health.order(servers);
          expect(now).to.be.at.least((failedAt.get(server) ?? -pause) + pause);
          now += time;
          health.failed(server);
          failedAt.set(server, now);
          tried.push(server);
        }
        expect(tried).to.deep.equal(times.map((_, n) => n % count));
      }),
    );
  });

  it("prefers a server again once it has succeeded, or its failure is forgotten", () => {
    let now = 0;
    const health = new ServerHealth({ monotonic: () => now }, { memory: 100 });
    const servers = ["a", "b", "c"];
    health.failed("b");
    now = 10;
    health.failed("a");
    expect(health.order(servers)).to.deep.equal(["c", "b", "a"]);
    now = 100;
    expect([health.order(servers), health.failing]).to.deep.equal([["b", "c", "a"], ["a"]]);
    health.succeeded("a");
    expect(health.order(servers)).to.deep.equal(servers);
  });
});
