import { expect } from "chai";
import { groupId } from "#core/base/brand";
import { kibibyte, millisecond, second } from "#core/base/units";
import { Client } from "#core/client/client";
import { clientConfig } from "#core/client/client-config";
import { notYet } from "#core/commitlog/application";
import { openGate } from "#core/node/read-throttle";
import { coreNode, simulatedLimits } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const group = groupId("g0");
const bytes = (text: string) => new TextEncoder().encode(text);
const textOf = (body: Uint8Array) => new TextDecoder().decode(body);

/**
 * A command is text: `wake KEY [COUNT]` opens a key, and `TIME` is replaced by the leader's time. Any other result, of a
 * command or a query, is the input itself, and `slices [[index, offset, length], ...]` refers to slices.
 */
class Probe {
  programName = "probe";
  log;
  open = new Set();
  stamps = 0;
  needed = Number.POSITIVE_INFINITY;
  stateBytes: number | undefined;

  attachLog(log) {
    this.log = log;
  }
  stampCommand(body, { wallMs, monotonicMs }) {
    this.stamps += 1;
    if (textOf(body) === "throw") throw new RangeError("no stamp");
    if (textOf(body) === "grow") return new Uint8Array(5 << 20);
    return bytes(textOf(body).replace("TIME", `${wallMs} ${monotonicMs}`));
  }
  apply({ body }) {
    const [verb, key, count] = textOf(body).split(" ");
    if (verb === "wake") {
      this.open.add(key);
      this.log.wake(key, count && Number(count));
    }
    return body.slice(0, 200);
  }
  answerQuery(input) {
    if (input.startsWith("slices")) return bytes(input);
    return this.open.has(input) ? bytes("open") : notYet(input, bytes("closed"));
  }
  slicesOf(result) {
    const text = textOf(result);
    if (!text.startsWith("slices ")) return [];
    return JSON.parse(text.slice(7)).map(([index, offset, length]) => ({ index, offset, length }));
  }
  neededFrom = () => this.needed;
  *snapshot() {
    yield bytes(JSON.stringify([...this.open]));
  }
  restore([chunk]) {
    this.open = new Set(JSON.parse(textOf(chunk)));
  }
}

function probed(nodes: number, { limits = {}, fields = {}, retention = undefined } = {}) {
  const world = seededWorld(1);
  const running = new Map();
  const cluster = clusterOf(world, group, nodes, (spec, ports) => {
    const program = Object.assign(new Probe(), fields);
    const node = coreNode({ ...spec, retention }, ports, () => program, { ...simulatedLimits, ...limits });
    running.set(spec.node, { program, group: node.groups.get(group), node: spec.node, clock: ports.clock });
    return node;
  });
  const run = (span = 200 * millisecond) => world.scheduler.run(world.scheduler.now + span);
  const connect = (parts = {}) => {
    const host = cluster.client();
    return new Client(clientConfig({ group, peers: cluster.addressesIn(group), ...parts }), host);
  };
  const client = connect();
  const timeout = 5 * second;
  /** @returns an object that later gets `value` or `error`. */
  const begin = (start) => {
    const call = {};
    call.handle = start((error, value) => Object.assign(call, error ? { error } : { value }));
    return call;
  };
  const result = (start, span?) => {
    const call = begin(start);
    run(span);
    return call.error ?? call.value;
  };
  for (const node of cluster.nodes) cluster.start(node);
  run(3 * second);
  return {
    cluster,
    client,
    connect,
    run,
    result,
    running,
    leader: () =>
      [...running.values()].find((one) => cluster.isUp(one.node) && one.group.status().role === "leader"),
    append: (...texts: string[]) => result((done) => client.append(texts.map(bytes), { timeout }, done)),
    query(input: string, options = {}, from = client) {
      const query = { program: "", input: bytes(JSON.stringify(input)) };
      return begin((done) =>
        from.query(query, { timeout, ...options }, (error, answer) => done(error, answer && textOf(answer))),
      );
    },
  };
}

describe("the stamp of a command", () => {
  it("is the leader's time, on the path of a client and of the program", () => {
    const nodes = probed(3);
    const { node, program, clock, group: led } = nodes.leader();
    nodes.cluster.jumpClock(node, 3_600 * second);
    const before = [clock.wall(), clock.monotonic()].map((micros) => Math.floor(micros / millisecond));
    const { indexes, outcomes } = nodes.append("TIME");
    for (const [at, ms] of textOf(outcomes[0]).split(" ").map(Number).entries())
      expect(ms).to.be.within(before[at], before[at] + 200);

    expect(
      nodes.result((done) => program.log.append(bytes("own TIME"), (error) => done(error, "ok"))),
    ).to.equal("ok");
    const last = led.status().commitIndex;
    const read = (done) =>
      program.log.readMany([indexes[0], last], 1_000, (bodies) => done(undefined, bodies));
    const [first, own] = nodes.result(read).map(textOf);
    expect(first).to.equal(textOf(outcomes[0]));
    expect(own).to.match(/^own \d+ \d+$/);
  });

  it("stays the same when the command is retried", () => {
    const nodes = probed(1);
    const { group: led, program } = nodes.leader();
    const session = nodes.result((done) => led.openSession(done));
    const append = () =>
      nodes.result((done) => led.append({ session, firstSequence: 1, bodies: [bytes("TIME")] }, done));
    expect(append()).to.deep.equal(append());
    expect(program.stamps).to.equal(1);
  });

  it("refuses only that command if it fails or is too large", () => {
    const nodes = probed(1);
    expect(nodes.append("throw")).to.include({ code: "program-failed" });
    expect(nodes.append("grow")).to.include({ code: "entry-too-large" });
    expect(nodes.append("next").indexes).to.have.length(1);
  });
});

describe("a waiting query", () => {
  const wait = 60 * second;

  it("is answered on a follower when its key is woken, and not by another key", () => {
    const nodes = probed(3);
    const call = nodes.query("a", { wait, target: "follower" });
    nodes.run(25 * second);
    nodes.append("wake b");
    expect(call).to.have.keys("handle");
    nodes.append("wake a");
    expect(call.value).to.equal("open");
  });

  it("gets the program's other answer at once without a wait, and else after the whole wait", () => {
    const nodes = probed(1, { limits: { tailWaitMax: second } });
    const [plain, waiting] = [nodes.query("a"), nodes.query("a", { wait: 7 * second, timeout: second })];
    nodes.run(6_900 * millisecond);
    expect(plain.value).to.equal("closed");
    expect(waiting).to.have.keys("handle");
    nodes.run();
    expect(waiting.value).to.equal("closed");
  });

  it("is woken in order, and takes no wake-up once it is cancelled or its client has left", () => {
    const nodes = probed(1);
    const leaving = nodes.connect();
    const calls = [leaving, nodes.client, nodes.client, nodes.client].map((client) => {
      const call = nodes.query("a", { wait }, client);
      nodes.run();
      return call;
    });
    leaving.close(() => undefined);
    calls[1].handle.cancel();
    nodes.run();
    nodes.append("wake a 1");
    expect(calls.map(({ value, error }) => value ?? error?.code)).to.deep.equal([
      "cancelled",
      "cancelled",
      "open",
      undefined,
    ]);
  });

  it("passes its wake-up on if it is cancelled before it runs", () => {
    const nodes = probed(1);
    const { group: led, program } = nodes.leader();
    const results = [];
    const query = { program: "", input: bytes('"a"') };
    const cancels = [0, 1].map((at) =>
      led.query(
        query,
        wait,
        (error, result) => (results[at] = error?.code ?? textOf(result.answer)),
        openGate,
      ),
    );
    nodes.run();
    program.open.add("a");
    program.log.wake("a", 1);
    cancels[0]();
    nodes.run();
    expect(results).to.deep.equal(["cancelled", "open"]);
  });

  it("moves to another node when its own is cut off or stops", () => {
    for (const fault of ["cut", "stop"]) {
      const nodes = probed(3);
      const call = nodes.query("a", { wait, target: "leader" });
      nodes.run();
      const { node } = nodes.leader();
      if (fault === "stop") nodes.cluster.shutDown(node, () => undefined);
      else
        nodes.cluster.cut(
          [node],
          nodes.cluster.nodes.filter((other) => other !== node),
        );
      nodes.run(3 * second);
      nodes.append("wake a");
      nodes.run(2 * second);
      expect(call.value, fault).to.equal("open");
    }
  });

  it("is limited at the node and in the client, without delaying other reads", () => {
    const nodes = probed(1, { limits: { tailsMax: 2 } });
    const client = nodes.connect({ pendingCallsMax: 3 });
    const calls = [0, 1, 2].map(() => nodes.query("a", { wait }, client));
    expect(() => nodes.query("a", { wait }, client)).to.throw("3 queries are waiting");
    nodes.run(second);
    const direct = (done) =>
      nodes.leader().group.query({ program: "", input: bytes('"a"') }, wait, done, openGate);
    expect(nodes.result(direct)).to.include({ code: "pending-full" });
    const plain = nodes.query("a", {}, client);
    nodes.run(20 * millisecond);
    expect(plain.value).to.equal("closed");
    nodes.append("wake a");
    nodes.run(second);
    expect(calls.map(({ value }) => value)).to.deep.equal(["open", "open", "open"]);
  });
});

describe("the slices of a result", () => {
  const request = (...slices) => `slices ${JSON.stringify(slices)}`;

  it("follow an outcome, a repeated outcome and an answer, from memory and from disk", () => {
    const nodes = probed(1);
    const [first, other] = nodes.append("0123456789", "abcdefghij").indexes;
    const text = request([other, 1, 3], [first, 8, 2], [other, 0, 1]);
    const check = () => {
      expect(nodes.append("plain", text).outcomes.map(textOf)).to.deep.equal(["plain", `${text}bcd89a`]);
      const call = nodes.query(text);
      nodes.run();
      expect(call.value).to.equal(`${text}bcd89a`);
    };
    check();
    for (let n = 0; n < 8; n++) nodes.append("x".repeat(20 * kibibyte));
    const { store } = nodes.leader().group.replica.opened;
    const readMany = store.readMany.bind(store);
    let reads = 0;
    store.readMany = (...call) => {
      reads += 1;
      readMany(...call);
    };
    check();
    expect(reads, "an entry leaves the cache with its last slice").to.equal(2);
    expect(textOf(nodes.append(request([other, 2, 1])).outcomes[0])).to.match(/c$/);
    expect(reads, "the other entry is served from the cache").to.equal(2);
  });

  it("end at one that cannot be read", () => {
    const nodes = probed(1);
    const [index] = nodes.append("0123456789").indexes;
    for (const bad of [
      [0, 0, 1],
      [1_000, 0, 1],
      [index, 5, 6],
    ]) {
      const text = request([index, 0, 2], bad, [index, 2, 2]);
      expect(textOf(nodes.append(text).outcomes[0])).to.equal(`${text}01`);
    }
  });

  it("end at 4 MiB per response", () => {
    const nodes = probed(1);
    const [index] = nodes.append("x".repeat(64 * kibibyte)).indexes;
    const text = request(...Array.from({ length: 200 }, () => [index, 0, 64 * kibibyte]));
    const call = nodes.query(text);
    nodes.run(3 * second);
    expect(call.value).to.have.length(text.length + 4 * 1_024 * kibibyte);
  });
});

describe("the log of a program with stateBytes", () => {
  const fill = (nodes, count: number) => {
    for (let n = 0; n < count; n++) nodes.append("x".repeat(20 * kibibyte));
  };

  it("is cut back to what the program needs, by retention and by an operator", () => {
    const nodes = probed(1, { fields: { stateBytes: 100, needed: 25 } });
    const { program } = nodes.leader();
    fill(nodes, 60);
    expect(program.log.firstIndex()).to.be.within(15, 25);
    const trim = (done) => nodes.client.trim(1_000, { timeout: 5 * second }, done);
    expect(nodes.result(trim, 2 * second)).to.be.within(15, 25);
    program.needed = Number.POSITIVE_INFINITY;
    nodes.run(11 * second);
    expect(program.log.firstIndex()).to.be.above(60);
  });

  it("keeps needed entries beyond an age limit", () => {
    const retention = { ageMax: second, interval: 100 * millisecond };
    const nodes = probed(1, { fields: { stateBytes: 100, needed: 25 }, retention });
    fill(nodes, 40);
    nodes.run(10 * second);
    expect(nodes.leader().program.log.firstIndex()).to.be.within(10, 25);
  });

  it("grows by four times the state between snapshots", () => {
    const nodes = probed(1, { fields: { stateBytes: 50 * kibibyte, needed: 0 } });
    fill(nodes, 40);
    const ends = nodes.leader().group.replica.opened.store.snapshots.all.map(({ end }) => end.pos);
    expect(ends).to.have.length(4);
    for (const [at, pos] of ends.entries()) expect(pos - (ends[at - 1] ?? 0)).to.be.at.least(200 * kibibyte);
  });

  it("is kept whole for a program without neededFrom, whose stateBytes means something else", () => {
    const nodes = probed(1, { fields: { stateBytes: 100, neededFrom: undefined } });
    fill(nodes, 20);
    expect(nodes.leader().program.log.firstIndex()).to.equal(0);
  });

  it("reports the free space of the disk, and none once the log has found it full", () => {
    const nodes = probed(1);
    const { node, program } = nodes.leader();
    nodes.cluster.fillDisk(node, 10 * kibibyte);
    expect(program.log.freeBytes()).to.equal(10 * kibibyte);
    fill(nodes, 8);
    expect(program.log.freeBytes()).to.equal(0);
  });
});
