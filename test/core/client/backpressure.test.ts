import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { millisecond, second } from "#core/base/units";
import type { FakeLink } from "./fake-world.ts";
import { codeOf, Harness } from "./harness.ts";
import { addressOf, fault, firstAppends, refuse, type Script, soleLeader } from "./scripted-node.ts";

describe("client backpressure", () => {
  it("rejects an append with pending-full when the queue is full, and notifies when there is capacity", () => {
    const leader = soleLeader();
    let open = false;
    const h = new Harness(
      [
        (request, link, node) =>
          request.type === "append" && !open ? undefined : leader(request, link, node),
      ],
      { pendingAppendsMax: 4, requestTimeout: second },
    );
    for (let i = 0; i < 4; i++) h.append("x", 20 * second);
    expect(() => h.append("one more"))
      .to.throw(LogError)
      .with.property("code", "pending-full");
    h.run(second);
    expect(h.drains).to.equal(0);
    open = true;
    h.run(3 * second);
    expect(h.drains).to.equal(1);
    expect(codeOf(h.append("y"))).to.equal("waiting");
  });

  it("frees its queue when the appends that filled it exceed the node's limit per append", () => {
    const h = new Harness([soleLeader()], { pendingAppendsMax: 2 });
    h.node(0).limits = { ...h.node(0).limits, appendEntriesMax: 2 };
    const large = [h.append(["1", "2", "3"]), h.append(["4", "5", "6"])];
    expect(() => h.append("x"))
      .to.throw(LogError)
      .with.property("code", "pending-full");
    h.run(second / 2);
    expect(large.map(codeOf)).to.deep.equal(["batch-too-large", "batch-too-large"]);
    expect(h.drains).to.equal(1);
  });

  it("sends only a window of a burst, and fails the rest as certainly not stored", () => {
    const leader = soleLeader();
    const h = new Harness([
      (request, link, node) => (request.type === "append" ? undefined : leader(request, link, node)),
    ]);
    const calls = Array.from({ length: 100 }, () => h.append("x".repeat(32_000), second));
    h.run(second / 2);
    calls[50].handle.cancel();
    h.run(second);
    const codes = calls.map(codeOf);
    const sent = codes.lastIndexOf("outcome-unknown") + 1;
    expect(sent).to.be.within(1, 10);
    expect(codes.slice(sent)).to.deep.equal(
      calls.map((_, n) => (n === 50 ? "cancelled" : "timeout")).slice(sent),
    );
  });

  it("counts bytes too", () => {
    const limits = { entryBodyBytesMax: 10, appendBytesMax: 10, pendingBytesMax: 25 };
    const h = new Harness(["absent"], limits);
    h.append("1234567890");
    h.append("1234567890");
    expect(() => h.append("123456"))
      .to.throw(LogError)
      .with.property("code", "pending-full");
    h.append("12345");
  });

  it("immediately rejects appends that can never succeed, with a specific code", () => {
    const h = new Harness([soleLeader()], { entryBodyBytesMax: 4, appendBytesMax: 6, appendEntriesMax: 3 });
    const code = (texts: string[]): string => {
      try {
        h.append(texts);
        return "ok";
      } catch (error) {
        return (error as LogError).code;
      }
    };
    expect(code(["1234"])).to.equal("ok");
    expect(code(["12345"])).to.equal("entry-too-large");
    expect(code(["1234", "12"])).to.equal("ok");
    expect(code(["1234", "123"])).to.equal("batch-too-large");
    expect(code(["", "", "", ""])).to.equal("batch-too-large");
    expect(code([])).to.equal("malformed-frame");
  });

  it("obeys a node whose limits are smaller than its own", () => {
    const h = new Harness([soleLeader()]);
    h.node(0).limits = { entryBodyBytesMax: 4, appendEntriesMax: 2, appendBytesMax: 6, inFlightMax: 2 };
    const [ok, large, next] = ["1234", "12345", "12"].map((text) => h.append(text));
    h.run(second);
    expect([ok, large, next].map((a) => a && codeOf(a))).to.deep.equal(["ok", "entry-too-large", "ok"]);
    expect(Math.max(...h.node(0).appends.map(({ bodies }) => bodies.length))).to.be.at.most(2);
  });

  it("buffers frames while the connection is full, and sends them in order when it drains", () => {
    const h = new Harness([soleLeader()], { appendEntriesMax: 1 });
    h.append("first");
    h.run(second);
    const [link] = h.network.linksTo(addressOf("n0")) as [FakeLink];
    link.room = 0;
    const all = ["a", "b", "c"].map((text) => h.append(text));
    h.run(100 * millisecond);
    expect(h.node(0).appends.length).to.equal(1);
    // The connection has capacity again but has not signalled it. A later frame must not overtake the queued
    // ones.
    link.room = 9;
    all.push(h.append("d"));
    h.run(100 * millisecond);
    expect(h.node(0).appends.length).to.equal(1);
    link.drained(2);
    h.run(100 * millisecond);
    expect(h.node(0).appends.length).to.equal(3);
    link.drained(100);
    h.run(100 * millisecond);
    expect(all.map((a) => a.value?.indexes)).to.deep.equal([[12], [13], [14], [15]]);
  });
});

describe("client appends without a session", () => {
  it("sends them without a session, and resends only after a rejection that guarantees no effect", () => {
    const h = new Harness([firstAppends(1, refuse("leader-not-ready"), soleLeader())], { sessions: false });
    const a = h.append("x");
    h.run(second);
    expect(codeOf(a)).to.equal("ok");
    expect(h.node(0).requests.map((request) => request.type)).to.deep.equal(["append", "append"]);
    expect(h.node(0).appends[0]).to.include({ session: 0, firstSequence: 0 });
  });

  it("fails with outcome-unknown, and does not resend, when the connection is lost before the response", () => {
    const reset: Script = (_request, link) => {
      link.reset();
      return undefined;
    };
    const h = new Harness([firstAppends(1, reset, soleLeader())], { sessions: false });
    const a = h.append("x");
    h.run(second);
    expect(codeOf(a)).to.equal("outcome-unknown");
    expect(h.node(0).appends.length).to.equal(1);
  });

  it("fills its whole pipeline again after a connection was lost with a full one", () => {
    const h = new Harness([() => undefined], { sessions: false, inFlightMax: 4, appendEntriesMax: 1 });
    for (const connection of [1, 2]) {
      const lost = ["a", "b", "c", "d"].map((text) => h.append(text));
      h.run(second);
      expect(h.node(0).appends, `sent up to connection ${connection}`).to.have.length(4 * connection);
      for (const link of h.network.linksTo(addressOf("n0"))) link.reset();
      h.run(second);
      expect(lost.map(codeOf)).to.deep.equal(new Array(4).fill("outcome-unknown"));
    }
    h.node(0).script = soleLeader();
    const next = h.append("e");
    h.run(second);
    expect(codeOf(next)).to.equal("ok");
  });

  it("does not resend appends that are still in flight when an earlier frame is rejected", () => {
    const leader = soleLeader();
    const seen: string[] = [];
    const h = new Harness(
      [
        (request, link, node) => {
          if (request.type !== "append") return undefined;
          const text = new TextDecoder().decode(request.bodies[0]);
          seen.push(text);
          if (text === "a" && seen.length === 1) return fault(request, "pending-full");
          const answer = leader(request, link, node);
          h.clock.at(h.clock.monotonic() + 300 * millisecond, () => answer && node.send(link, answer));
          return undefined;
        },
      ],
      { sessions: false, appendEntriesMax: 1 },
    );
    const all = ["a", "b", "c"].map((text) => h.append(text));
    h.run(2 * second);
    expect(all.map((a) => codeOf(a))).to.deep.equal(["ok", "ok", "ok"]);
    expect(seen).to.deep.equal(["a", "b", "c", "a"]);
  });
});
