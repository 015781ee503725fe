import { expect } from "chai";
import { second } from "#core/base/units";
import { openAcl } from "#core/metadata/acl";
import { operations } from "#core/metadata/codes";
import { createTtlRequest, setDataRequest } from "#core/metadata/records";
import { planSweep } from "#core/metadata/sweep";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { TestClient } from "./support/test-client.ts";

const year = 365 * 86_400 * second;

/** A server with a znode whose TTL is 20 s. It was created while the clock was wrong by `error`. */
function withZnode(error: number) {
  const clock = new FakeClock(1_700_000_000_000);
  const wall = clock.wall.bind(clock);
  const setError = (by: number): void => {
    clock.wall = () => wall() + by;
  };
  const log = new InProcessLog(clock);
  const { server, state } = serverOn(log, clock);
  const client = new TestClient(new RawClient(server, clock));
  client.greet(40_000);
  clock.settle();
  client.session();
  setError(error);
  const request = { path: "/a", data: null, acl: openAcl, flags: 5, ttl: 20_000n };
  client.ask(operations.createTTL, (w) => createTtlRequest.put(w, request));
  clock.settle();
  return { clock, log, state, client, setError };
}

describe("a TTL znode", () => {
  for (const [what, before, after] of [
    ["jumps forward", 0, year],
    ["jumps back", 0, -year],
    ["was behind when it was created", -year, 0],
    ["was ahead when it was created", year, 0],
  ] as const)
    it(`lasts for its TTL if the clock ${what}`, () => {
      const { clock, state, setError } = withZnode(before);
      setError(after);
      clock.pass(19 * second);
      expect(state.tree.get("/a")).not.to.equal(undefined);
      clock.pass(4 * second);
      expect(state.tree.get("/a")).to.equal(undefined);
    });

  it("is not swept behind an entry that renews it, nor while the earlier entries are unknown", () => {
    const { clock, log, state, client } = withZnode(0);
    client.ask(operations.setData, (w) => setDataRequest.put(w, { path: "/a", data: null, version: -1 }));
    clock.settle();
    const plan = (pending) => planSweep(state.tree, { ageOf: () => year, pendingCommands: () => pending });
    expect(plan([]).paths).to.deep.equal(["/a"]);
    for (const pending of [log.bodies.slice(-1), undefined])
      expect(plan(pending)).to.deep.include({ paths: [], isComplete: false });
  });
});
