import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { recordOverheadBytes } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { millisecond, second } from "#core/base/units";
import { clientConfig, defaultClientConfig } from "#core/client/client-config";
import type { ClientEffect, Target } from "#core/client/client-event";
import { ClientMachine } from "#core/client/client-machine";
import type { LogEntry, NodeStatus } from "#core/commitlog/protocol";
import { decodeRequest } from "#core/commitlog/request-codec";
import { defaultLimits } from "#core/node/config";
import { anyStatus } from "../commitlog/protocol-messages.ts";
import { codeOf, Harness, notLeader, type Outcome, withEachFirstNode } from "./harness.ts";
import { addressOf, fault, group, hintTo, refuse, type Script, soleLeader } from "./scripted-node.ts";

const timeout = 5 * second;

function get(h: Harness, index: number, target: Target = "any"): Outcome<LogEntry> {
  return h.call((done) => h.client.get(index, { timeout, target }, done));
}

describe("client reads", () => {
  it("gets an entry, and a read index, from any available node", () => {
    const h = new Harness([soleLeader(), "absent"]);
    const entry = get(h, 4);
    const index = h.call<number>((done) => h.client.readIndex({ timeout }, done));
    h.run(second);
    expect(entry.value?.index).to.equal(4);
    expect(index.value).to.equal(9);
  });

  it("fails a waiting query at a node of the previous release, without breaking the connection again", () => {
    const h = new Harness([(request) => ({ ...fault(request, "malformed-frame"), requestId: 0 })]);
    const query = { program: "", input: Uint8Array.of(0x31) };
    const call = h.call((done) => h.client.query(query, { timeout, wait: timeout }, done));
    h.run(second);
    expect(codeOf(call)).to.equal("wrong-version");
    expect(call.error?.message).to.contain("n0 runs a release before 0.6");
    expect(h.node(0).requests).to.have.length(1);
  });

  it("returns to a connected node instead of waiting for unresponsive ones again", () => {
    for (const h of withEachFirstNode(() => [soleLeader(), soleLeader(), soleLeader()])) {
      get(h, 4);
      h.run(second);
      const connected = h.nodes.find(({ requests }) => requests.length > 0);
      for (const node of h.nodes) node.greets = node === connected;
      connected.script = (request) => {
        connected.script = soleLeader();
        return fault(request, "not-leader");
      };
      const entry = get(h, 4);
      h.run(1_200 * millisecond);
      expect(codeOf(entry)).to.equal("ok");
    }
  });

  it("fails immediately on a non-retryable error, and retries any other until the deadline", () => {
    const h = new Harness([soleLeader()]);
    const beyond = get(h, 10);
    h.run(second);
    expect(codeOf(beyond)).to.equal("index-out-of-range");
    const never = new Harness([refuse("no-quorum")]);
    const late = get(never, 1);
    never.run(6 * second);
    expect(codeOf(late)).to.equal("timeout");
    expect(late.error?.message).to.contain("no-quorum");
    expect(never.node(0).requests.length).to.be.within(8, 60);
  });

  it("does not start with a node that left the last request unanswered, even if that call had already timed out", () => {
    const stuck: Script = () => undefined;
    for (const h of withEachFirstNode(() => [stuck, soleLeader(), stuck])) {
      const codes: string[] = [];
      for (let n = 0; n < 5; n++) {
        const asked = h.call<number>((done) => h.client.readIndex({ timeout: 2 * second }, done));
        h.run(5 * second);
        codes.push(codeOf(asked));
      }
      expect(codes.slice(2), h.network.dialled[0]).to.deep.equal(["ok", "ok", "ok"]);
    }
  });

  it("requests one read index for all concurrent callers", () => {
    const h = new Harness([soleLeader()]);
    get(h, 1);
    h.run(second);
    const wanted = Array.from({ length: 20 }, () =>
      h.call<number>((done) => h.client.readIndex({ timeout }, done)),
    );
    h.run(second);
    expect(wanted.map(codeOf)).to.deep.equal(wanted.map(() => "ok"));
    const asked = h.node(0).requests.filter((request) => request.type === "read-index");
    expect(asked.length).to.be.below(3);
    const later = h.call<number>((done) => h.client.readIndex({ timeout }, done));
    h.run(second);
    expect(codeOf(later)).to.equal("ok");
    const all = h.node(0).requests.filter((request) => request.type === "read-index");
    expect(all.length, "a later one is asked for on its own").to.equal(asked.length + 1);
  });

  it("retries only one read while none succeeds, and all of them once one does", () => {
    const h = new Harness([refuse("no-quorum")]);
    const reads = Array.from({ length: 50 }, (_, i) => get(h, i % 9));
    h.run(3 * second);
    expect(reads.map(codeOf)).to.deep.equal(reads.map(() => "waiting"));
    expect(h.node(0).requests.length, "50 at first, then one at a time").to.be.below(50 + 20);
    h.node(0).script = soleLeader();
    h.run(second);
    expect(reads.map(codeOf)).to.deep.equal(reads.map(() => "ok"));
  });

  it("tries the next node when one cannot answer", () => {
    const h = new Harness([refuse("no-quorum"), soleLeader(), refuse("no-quorum")]);
    const entry = get(h, 4);
    h.run(second);
    expect(codeOf(entry)).to.equal("ok");
  });

  it("leaves a node that refuses a read, although that node answers the other reads meanwhile", () => {
    const stalled = (): Script => {
      const answer = soleLeader();
      return (request, ...rest) =>
        request.type === "read-index" ? fault(request, "unavailable") : answer(request, ...rest);
    };
    const h = new Harness([stalled(), stalled(), soleLeader()]);
    for (const { id } of h.nodes) get(h, 4, { node: id });
    h.run(second);
    const index = h.call<number>((done) => h.client.readIndex({ timeout }, done));
    for (let n = 0; n < 200; n++) {
      get(h, 4);
      h.run(5 * millisecond);
    }
    const asked = h.nodes.map(({ requests }) => requests.filter(({ type }) => type === "read-index").length);
    expect([codeOf(index), asked]).to.deep.equal(["ok", [1, 1, 1]]);
  });

  it("leaves a node whose refusals arrive after the calls have timed out", () => {
    const late: Script = (request, link, node) =>
      void h.clock.at(h.clock.monotonic() + 2 * second, () => node.send(link, fault(request, "unavailable")));
    const h = new Harness([late, soleLeader(), soleLeader()]);
    for (const { id } of h.nodes) get(h, 4, { node: id });
    h.run(2 * timeout);
    const codes = Array.from({ length: 3 }, () => {
      const index = h.call<number>((done) => h.client.readIndex({ timeout: second }, done));
      h.run(3 * second);
      return codeOf(index);
    });
    expect(codes).to.deep.equal(["timeout", "ok", "ok"]);
  });

  it("resumes after an outage, although each probe is a call that times out before its response", () => {
    const h = new Harness([refuse("no-quorum")]);
    h.network.delay = 10 * millisecond;
    const load = (calls: number): Outcome<LogEntry>[] =>
      Array.from({ length: calls }, () => {
        h.run(5 * millisecond);
        return h.call<LogEntry>((done) => h.client.get(4, { timeout: second }, done));
      });
    load(400);
    h.node(0).script = soleLeader();
    const outcomes = load(600);
    h.run(second);
    expect([...new Set(outcomes.slice(300).map(codeOf))]).to.deep.equal(["ok"]);
  });

  it("passes over a paused node on its way from a refusing node to a working one", () => {
    for (const h of withEachFirstNode(() => [refuse("unavailable"), soleLeader(), soleLeader()])) {
      h.node(1).greets = false;
      const entry = get(h, 4);
      h.run(timeout);
      expect(codeOf(entry)).to.equal("ok");
    }
  });

  it("reads from the requested target: the leader, a follower or a named node", () => {
    const h = new Harness([soleLeader(), soleLeader(), soleLeader()]);
    for (const node of h.nodes) node.hint = hintTo("n1");
    h.append("x");
    h.run(second);
    for (let i = 0; i < 5; i++) get(h, 1, "leader");
    h.run(second);
    expect(h.node(1).requests.filter((request) => request.type === "get").length).to.equal(5);
    for (let i = 0; i < 5; i++) get(h, 1, "follower");
    h.run(second);
    expect(h.node(1).requests.filter((request) => request.type === "get").length).to.equal(5);
    get(h, 1, { node: nodeId("n2") });
    h.run(second);
    expect(h.node(2).requests.filter((request) => request.type === "get").length).to.be.at.least(1);
    const nobody = get(h, 1, { node: nodeId("n9") });
    h.run(second);
    expect(codeOf(nobody)).to.equal("unknown-node");
  });

  it("asks the leader for a transfer, follows redirects, and passes on its rejection", () => {
    const h = new Harness([refuse("not-leader", hintTo("n1")), soleLeader()]);
    const done = h.call<void>((tell) => h.client.transfer(nodeId("n0"), { timeout }, tell));
    h.run(second);
    expect(codeOf(done)).to.equal("ok");
    h.node(1).script = refuse("transfer-failed");
    const failed = h.call<void>((tell) => h.client.transfer(nodeId("n0"), { timeout }, tell));
    h.run(second);
    expect(codeOf(failed)).to.equal("transfer-failed");
  });

  it("immediately fails a status request to a node that is down, but not one to another node", () => {
    const status = { ...anyStatus, group, voters: [] };
    const h = new Harness([
      "absent",
      (request) => ({ type: "status-report", requestId: request.requestId, status }),
    ]);
    const down = h.call<NodeStatus>((done) => h.client.status(nodeId("n0"), { timeout }, done));
    const up = h.call<NodeStatus>((done) => h.client.status(nodeId("n1"), { timeout }, done));
    h.run(20 * millisecond);
    expect(codeOf(down)).to.equal("unavailable");
    expect(down.error?.message).to.contain("n0");
    expect(up.value).to.deep.equal(status);
  });

  it("cancels a read, and bounds how many may wait", () => {
    const h = new Harness(["absent"], { pendingCallsMax: 2 });
    const first = get(h, 1);
    get(h, 2);
    expect(() => get(h, 3))
      .to.throw(LogError)
      .with.property("code", "pending-full");
    first.handle.cancel();
    h.run(millisecond);
    expect(codeOf(first)).to.equal("cancelled");
    get(h, 4);
  });
});

describe("client and silent nodes", () => {
  it("drops a node that accepts a request and never responds, and tries the next", () => {
    const h = new Harness([() => undefined, () => undefined, soleLeader()], {
      requestTimeout: 300 * millisecond,
    });
    const entry = get(h, 4);
    h.run(2 * second);
    expect(codeOf(entry)).to.equal("ok");
  });

  it("abandons a connection that does not open or does not complete its handshake", () => {
    for (const mode of ["silent", "ungreeted"]) {
      const h = new Harness([soleLeader()], { connectTimeout: 100 * millisecond });
      if (mode === "silent") h.network.silent.add(addressOf("n0"));
      else h.node(0).greets = false;
      const entry = get(h, 4);
      h.run(second);
      expect(codeOf(entry)).to.equal("waiting");
      expect(h.network.dialled.length).to.be.greaterThan(2);
      h.network.silent.clear();
      h.node(0).greets = true;
      h.run(2 * second);
      expect(codeOf(entry)).to.equal("ok");
    }
  });

  it("detects a half-open connection by an unanswered ping, even when idle", () => {
    const h = new Harness([soleLeader()]);
    get(h, 4);
    h.run(10 * second);
    expect(h.network.dialled.length).to.equal(1);
    const [link] = h.network.linksTo(addressOf("n0"));
    if (link !== undefined) link.mute = true;
    h.run(3 * second);
    expect(h.network.linksTo(addressOf("n0"))).to.deep.equal([]);
    const entry = get(h, 5);
    h.run(second);
    expect(codeOf(entry)).to.equal("ok");
  });

  it("detects within a second that a node has stopped while a response is pending", () => {
    const h = new Harness([soleLeader()]);
    get(h, 4);
    h.run(10 * second);
    const [link] = h.network.linksTo(addressOf("n0"));
    if (link !== undefined) link.mute = true;
    const entry = get(h, 5);
    h.run(second);
    expect(codeOf(entry)).to.equal("ok");
    expect(h.network.dialled.length).to.equal(2);
  });

  it("closes a connection on which garbage arrives, and continues on another", () => {
    let garbage = true;
    const leader = soleLeader();
    const h = new Harness([
      (request, link, node) => {
        if (!garbage) return leader(request, link, node);
        garbage = false;
        link.answer(new Uint8Array([1, 2, 3]));
        return undefined;
      },
    ]);
    const entry = get(h, 4);
    h.run(second);
    expect(codeOf(entry)).to.equal("ok");
    expect(h.network.dialled.length).to.equal(2);
  });
});

describe("client handshakes", () => {
  it("fails every call with the specific code once all nodes permanently reject the handshake", () => {
    const h = new Harness([soleLeader(), soleLeader()], { cluster: "mine" });
    for (const node of h.nodes) node.cluster = "theirs";
    const entry = get(h, 1);
    const append = h.append("x");
    h.run(second);
    expect([codeOf(entry), codeOf(append)]).to.deep.equal(["wrong-cluster", "wrong-cluster"]);
  });

  it("continues with the other nodes when one belongs to another cluster", () => {
    const h = new Harness([soleLeader(), soleLeader()], { cluster: "mine" });
    h.node(0).cluster = "theirs";
    h.node(1).cluster = "mine";
    const append = h.append("x");
    h.run(second);
    expect(codeOf(append)).to.equal("ok");
    expect(h.node(0).requests).to.deep.equal([]);
  });

  it("pins the first cluster that it meets if none is configured, because another cluster has a different log", () => {
    const h = new Harness([soleLeader()]);
    h.node(0).cluster = "first";
    const before = get(h, 1);
    h.run(second);
    h.node(0).cluster = "made anew";
    for (const link of h.network.links) link.reset();
    h.run(second);
    const after = get(h, 1);
    h.run(second);
    expect([codeOf(before), codeOf(after)]).to.deep.equal(["ok", "wrong-cluster"]);
  });

  it("does not pin a stray node of another cluster, whichever node it meets first", () => {
    for (const h of withEachFirstNode(() => [notLeader, soleLeader()])) {
      h.node(0).cluster = "left over";
      h.node(1).cluster = "first";
      const append = h.append("x");
      h.run(5 * second);
      expect(codeOf(append), h.network.dialled[0]).to.equal("ok");
    }
  });

  it("keeps trying while its nodes have each other's addresses", () => {
    const h = new Harness([notLeader, soleLeader()]);
    const nodes = [h.node(0), h.node(1)];
    const assign = (order: typeof nodes): void => {
      for (const [n, node] of order.entries()) h.network.peers.set(addressOf(`n${n}`), node);
    };
    assign(nodes.toReversed());
    const entry = get(h, 1);
    h.run(second);
    expect(nodes.flatMap(({ requests }) => requests)).to.deep.equal([]);
    assign(nodes);
    h.run(3 * second);
    expect(codeOf(entry)).to.equal("ok");
  });

  it("says how to upgrade its nodes of 0.4, also if one of them is down", () => {
    for (const absent of [-1, 0, 1, 2]) {
      const h = new Harness([0, 1, 2].map((n) => (n === absent ? "absent" : notLeader)));
      h.nodes.forEach((node) => {
        node.frame = (frame, link) => node.send(link, fault(decodeRequest(frame), "wrong-version"));
      });
      const calls = [get(h, 1), h.append("a", 3 * second), h.append("b", 4 * second)];
      h.run(60 * second);
      for (const call of calls) {
        expect(codeOf(call)).to.equal(absent < 0 ? "wrong-version" : "timeout");
        expect(call.error?.message).to.contain("stop all servers, upgrade them");
      }
    }
  });

  it("rejects a node that answers with another id", () => {
    const h = new Harness([soleLeader()]);
    h.network.peers.set(addressOf("n0"), new Harness([notLeader, soleLeader()]).node(1));
    const entry = get(h, 1);
    h.run(second);
    expect(codeOf(entry)).to.equal("unknown-node");
  });
});

describe("client closing", () => {
  it("completes every call once, closes every connection and rejects later calls", () => {
    const silent: Script = (request, link, node) =>
      request.type === "open-session" ? soleLeader()(request, link, node) : undefined;
    const h = new Harness([silent]);
    const read = get(h, 1);
    const append = h.append("x");
    h.run(second);
    let closed = 0;
    h.client.close(() => closed++);
    expect(closed).to.equal(0);
    h.run(millisecond);
    expect([codeOf(read), codeOf(append), closed]).to.deep.equal(["cancelled", "outcome-unknown", 1]);
    expect(h.network.links.size).to.equal(0);
    expect(() => h.append("y"))
      .to.throw(LogError)
      .with.property("code", "cancelled");
    expect(h.clock.run(60 * second)).to.equal(0);
  });
});

describe("client machine", () => {
  it("ignores frames and close events from all but the latest connection to a node", () => {
    const peers = [{ node: nodeId("n0"), address: "n0:1" }];
    const machine = new ClientMachine(clientConfig({ group, peers }), (key) => key);
    const out: ClientEffect[] = [];
    machine.step(
      {
        type: "ask",
        now: 1,
        call: 1,
        request: { kind: "get", index: 3, linearizable: true },
        target: "any",
        deadline: second,
      },
      out,
    );
    machine.step({ type: "flush", now: 1 }, out);
    machine.step({ type: "closed", now: 2, connection: 1, reason: "reset" }, out);
    machine.step({ type: "tick", now: 500 * millisecond }, out);
    const dials = out.filter((effect) => effect.type === "connect");
    expect(dials.map((dial) => dial.connection)).to.deep.equal([1, 2]);
    out.length = 0;
    const late = fault({ type: "ping", requestId: 1 }, "wrong-cluster");
    machine.step({ type: "opened", now: 3 * second, connection: 1 }, out);
    machine.step({ type: "frame", now: 600 * millisecond, connection: 1, response: late }, out);
    machine.step({ type: "closed", now: 600 * millisecond, connection: 1, reason: "reset" }, out);
    expect(out).to.deep.equal([]);
    machine.step({ type: "opened", now: 600 * millisecond, connection: 2 }, out);
    expect(out.map((effect) => effect.type)).to.deep.equal(["send"]);
  });
});

describe("client configuration", () => {
  it("does not let a single client send more than a leader accepts, whatever the size of its appends", () => {
    const { pendingBytesMax, pendingAppendsMax } = defaultClientConfig;
    expect(pendingBytesMax + pendingAppendsMax * recordOverheadBytes).to.be.at.most(
      defaultLimits.uncommittedBytesMax,
    );
  });

  it("is rejected with the name of the invalid key", () => {
    const peers = [{ node: nodeId("n0"), address: "n0:1" }];
    for (const bad of [
      { peers: [] },
      { peers: [...peers, ...peers] },
      { inFlightMax: 0 },
      { appendEntriesMax: 2_000 },
      { appendBytesMax: 10 },
      { pendingBytesMax: 10 },
      { requestTimeout: 0.5 },
      { retryDelayMin: second },
      { name: "x".repeat(65) },
    ]) {
      const [key] = Object.keys(bad);
      expect(() => clientConfig({ group, peers, ...bad }), key)
        .to.throw(LogError, key)
        .with.property("code", "bad-configuration");
    }
  });
});
