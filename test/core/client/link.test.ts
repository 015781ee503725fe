import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";
import { type Micros, mebibyte, millisecond, second } from "#core/base/units";
import { clientConfig } from "#core/client/client-config";
import type { Turn } from "#core/client/client-event";
import { NodeLink, type Waiter } from "#core/client/link";
import type { ServerLimits } from "#core/commitlog/protocol";
import { Backoff } from "#core/io/backoff";

const peer = { node: nodeId("n0"), address: "a:1" };
const config = clientConfig({ group: groupId("g0"), peers: [peer] });
const ignoringWaiter: Waiter = { onResponse: () => undefined, lost: () => undefined };
const tail = {
  type: "tail",
  from: 0,
  entriesMax: 1_000,
  bytesMax: mebibyte,
  waitMicros: 0,
  linearizable: false,
} as const;

/** The id of a ping, whose response is not tracked. */
const unusedId = 0xffff_ffff;

class Silent {
  readonly link = new NodeLink(
    peer,
    config,
    { connection: 0, request: 1, cluster: "", writeTime: 0 },
    new Backoff({ min: 1, max: 1 }, () => 0),
  );
  now: Micros = second;

  private get turn(): Turn {
    return { now: this.now, out: [] };
  }

  /** How long the client waits for a node that answers pings but not a request. */
  stuck(): Micros {
    this.greeted(1);
    const waited = this.untilGivenUp();
    this.link.drop(this.turn, new LogError("unavailable", "stuck"), true);
    return waited;
  }

  /** @returns the ids of the requests that were just sent. */
  greeted(questions: number): number[] {
    this.greet();
    const { turn } = this;
    for (let n = 0; n < questions; n++) this.link.request({ type: "read-index" }, ignoringWaiter, turn);
    return turn.out.flatMap((effect) => (effect.type === "send" ? [effect.request.requestId] : []));
  }

  after(time: Micros, answered = unusedId): void {
    this.now += time;
    this.link.frame({ type: "pong", requestId: answered } as never, this.turn);
  }

  /** How long until the client gives up on a node that answers pings from now on. */
  untilGivenUp(): Micros {
    const { link } = this;
    const from = this.now;
    for (let looks = 0; looks < 100; looks++) {
      this.now = link.deadline();
      const { turn } = this;
      if (link.checkLiveness(turn) !== undefined) return this.now - from;
      if (turn.out.length > 0) link.frame({ type: "pong", requestId: unusedId } as never, this.turn);
    }
    throw new Error("it is waited for for ever");
  }

  /** Makes a connection attempt fail. */
  gone(): void {
    this.now += second;
    this.link.ensureConnected(this.turn);
    this.link.drop(this.turn, new LogError("unavailable", "refused"), false);
  }

  /** How long the client waits for the handshake. */
  ungreeted(): Micros {
    const { link } = this;
    this.now += second;
    link.ensureConnected(this.turn);
    const dialled = this.now;
    this.now = link.deadline();
    const why = link.checkLiveness(this.turn);
    link.drop(this.turn, new LogError("unavailable", why as string), true);
    return this.now - dialled;
  }

  private greet(): void {
    const { link } = this;
    this.now += second;
    link.ensureConnected(this.turn);
    link.opened(this.turn);
    link.frame({ type: "pong", requestId: unusedId } as never, this.turn);
    link.onHandshake({ limits: {} as ServerLimits, cluster: "", leader: "" }, this.now);
  }

  /** How long the client waits for a node that is silent after the handshake. */
  patience(...requests: Parameters<NodeLink["request"]>[0][]): Micros {
    const { link } = this;
    this.greet();
    for (const request of requests) link.request(request, ignoringWaiter, this.turn);
    const asked = this.now;
    for (let looks = 0; looks < 100; looks++) {
      this.now = link.deadline();
      const why = link.checkLiveness(this.turn);
      if (why === undefined) continue;
      link.drop(this.turn, new LogError("unavailable", why), true);
      return this.now - asked;
    }
    throw new Error("it is waited for for ever");
  }
}

const append = (bytes: number): Parameters<NodeLink["request"]>[0] => {
  return { type: "append", session: 1, firstSequence: 1, bodies: [new Uint8Array(bytes)] };
};

describe("a client's timeout for a silent node", () => {
  it("doubles for the second handshake attempt, to allow for a distant node, and grows no further", () => {
    const silent = new Silent();
    const { connectTimeout } = config;
    expect([1, 2, 3].map(() => silent.ungreeted())).to.deep.equal([1, 2, 2].map((n) => n * connectTimeout));
  });

  it("is short for small appends, however often the node was silent", () => {
    const node = new Silent();
    for (let n = 0; n < 5; n++) expect(node.patience(append(1_000))).to.equal(800 * millisecond);
  });

  it("grows for appends to a node that answers pings, whose disk may be slow", () => {
    const node = new Silent();
    const waits = [1, 2, 3, 4].map(() => {
      node.greeted(0);
      node.link.request(append(10), ignoringWaiter, node.turn);
      const waited = node.untilGivenUp();
      node.link.drop(node.turn, new LogError("unavailable", "slow"), true);
      return waited / second;
    });
    expect(waits).to.deep.equal([3, 9, 15, 15]);
    expect(node.patience(append(10))).to.equal(800 * millisecond);
  });

  it("follows a recent slow ping", () => {
    const node = new Silent();
    node.greeted(0);
    node.now = node.link.deadline();
    node.link.checkLiveness(node.turn);
    node.after(450 * millisecond);
    expect(node.patience(append(10))).to.equal(1_200 * millisecond);
    node.now += 10 * second;
    expect(node.patience(append(10))).to.equal(800 * millisecond);
  });

  it("covers the transfer time of a large append", () => {
    expect(new Silent().patience(append(4 * mebibyte))).to.be.within(4 * second, 5 * second);
  });

  it("grows while the response may be large, up to a bound", () => {
    const node = new Silent();
    const times = Array.from({ length: 8 }, () => node.patience(tail));
    expect(times.slice(0, 4)).to.deep.equal([800, 1_300, 2_300, 4_300].map((ms) => ms * millisecond));
    expect(Math.max(...times)).to.be.below(10 * second);
  });

  it("restarts on a response for requests sent later, but not for those sent earlier", () => {
    const node = new Silent();
    const ids = node.greeted(3);
    node.after(2 * second, ids[1]);
    expect(node.untilGivenUp()).to.equal(second);
    const later = new Silent();
    const [first] = later.greeted(3);
    later.after(2 * second, first);
    expect(later.untilGivenUp()).to.equal(config.requestTimeout);
  });

  it("depends on the largest frame in flight, not on their total size", () => {
    const node = new Silent();
    const frames = Array.from({ length: 40 }, () => append(100_000));
    expect(node.patience(...frames)).to.equal(900 * millisecond);
  });

  it("is the default for a node that answers other requests, or was unreachable in between", () => {
    const node = new Silent();
    for (let n = 0; n < 3; n++) node.patience(tail);
    expect(node.stuck()).to.equal(config.requestTimeout);
    expect(node.patience(tail)).to.be.above(2 * second);
    node.gone();
    expect(node.patience(tail)).to.equal(800 * millisecond);
  });
});
