import { expect } from "chai";
import * as fc from "fast-check";
import { concatBytes } from "#core/base/bytes";
import { mebibyte, millisecond, second } from "#core/base/units";
import { Forwarder } from "#core/broker/forward/forwarder";
import { ForwardReceiver } from "#core/broker/forward/receiver";
import { decodeCommand } from "#core/broker/protocol/remoting";
import { encodeResponse } from "#core/broker/protocol/remoting-server";
import { FakeClock } from "../metadata/support/fake-clock.ts";

const client = { host: "192.0.2.7", port: 4_711, isLoopback: false };

/** The forwarding of three brokers. Clients send to n0, which learns of elections late. */
class Group {
  readonly clock = new FakeClock(0);
  actual = { leader: "n1", term: 1 };
  known = this.actual;
  isReady = true;
  closedClients = 0;
  /** The time that the leader takes to respond. */
  delay = 0;
  readonly executed: number[] = [];
  readonly codes: (number | undefined)[] = [];
  readonly forwarder = new Forwarder(this.host("n0"));
  private readonly receivers = {
    n1: new ForwardReceiver(this.host("n1")),
    n2: new ForwardReceiver(this.host("n2")),
  };
  disconnect = (): void => undefined;

  private host(self: string) {
    return {
      self,
      clock: this.clock,
      group: () => (self === "n0" ? this.known : this.actual),
      members: () => ({ connect: (member, events) => this.connect(member, events) }),
      canExecute: () => this.isReady && this.actual.leader === self,
      accept: (connection) => ({
        frame: (frame) => {
          expect(connection.remote).to.deep.equal(client);
          this.executed.push(decodeCommand(frame).opaque);
          const respond = () => connection.send(encodeResponse(0, {}));
          if (this.delay === 0) respond();
          else this.clock.at(this.clock.monotonic() + this.delay, respond);
        },
      }),
    };
  }

  private connect(member: string, near) {
    let isOpen = true;
    const later = (run) => this.clock.at(this.clock.monotonic() + 3 * millisecond, () => isOpen && run());
    const sender = (to) => (head, rest) => Boolean(later(() => to.frame(concatBytes([head, ...rest]))));
    const far = this.receivers[member].accept({ send: sender(near) });
    const close = () => {
      isOpen = false;
      far.closed();
    };
    this.disconnect = (reason = "reset") => {
      if (!isOpen) return;
      close();
      near.closed(reason);
    };
    later(() => near.opened());
    return { send: sender(far), close };
  }

  send(bytes = 1, acceptedAt = 0, isOneWay = false): void {
    const opaque = this.codes.push(undefined) - 1;
    this.forwarder.submit(
      client,
      { acceptedAt, disconnect: () => this.closedClients++ },
      { code: 310, opaque, isOneWay, fields: {}, body: new Uint8Array(bytes) },
      ({ code }) => {
        expect(this.codes[opaque], "an earlier response").to.equal(undefined);
        this.codes[opaque] = code;
      },
    );
  }

  learn(): void {
    this.known = this.actual;
    this.forwarder.roleChanged();
  }
}

describe("forwarding to the leader", () => {
  it("executes requests in order and at most once, and fails only those on a broken connection", async () => {
    const steps = fc.array(
      fc.constantFrom(..."send send send wait wait wait n0 n1 n2 learn toggle break".split(" ")),
      { minLength: 30, maxLength: 80 },
    );
    await fc.assert(
      fc.property(steps, fc.boolean(), (sequence, mayBreak) => {
        const group = new Group();
        for (const step of sequence) {
          if (step === "send") group.send();
          else if (step === "wait") group.clock.pass(4 * millisecond);
          else if (step === "learn") group.learn();
          else if (step === "toggle") group.isReady = !group.isReady;
          else if (step !== "break") group.actual = { leader: step, term: group.actual.term + 1 };
          else if (mayBreak) group.disconnect();
        }
        group.isReady = true;
        group.learn();
        group.clock.pass(second);
        const { executed, codes } = group;
        expect(executed).to.deep.equal([...new Set(executed)].sort((a, b) => a - b));
        for (const [request, code] of codes.entries())
          if (!mayBreak || code !== 1) expect([code, executed.includes(request)]).to.deep.equal([0, true]);
      }),
    );
  });

  it("waits two seconds for a leader, and then refuses at once until there is one", () => {
    const group = new Group();
    group.known = { leader: "", term: 0 };
    group.send();
    group.clock.pass(1.9 * second);
    expect(group.codes).to.deep.equal([undefined]);
    group.clock.pass(0.2 * second);
    group.send();
    expect(group.codes).to.deep.equal([14, 14]);
    group.learn();
    group.send();
    group.clock.pass(second);
    expect(group.executed).to.deep.equal([2]);
  });

  it("forwards nothing from a connection that was open during a pause", () => {
    const group = new Group();
    group.forwarder.checkContact();
    group.clock.pass(5 * second);
    group.send();
    group.clock.pass(second);
    group.send(1, group.clock.monotonic());
    group.clock.pass(second);
    expect([group.codes, group.executed, group.closedClients]).to.deep.equal([[14, 0], [1], 1]);
  });

  it("holds one-way sends for as long as a slow leader takes, and beyond its limit, but not through an outage", () => {
    const group = new Group();
    group.delay = 3 * second;
    for (let count = 0; count < 34; count++) group.send(2 * mebibyte, 0, true);
    for (let step = 0; step < 1_100; step++) {
      group.forwarder.checkContact();
      group.clock.pass(100 * millisecond);
    }
    expect(group.codes).to.deep.equal(Array(34).fill(0));
    group.known = { leader: "", term: 1 };
    group.send(1, 0, true);
    group.clock.pass(3 * second);
    expect(group.codes.at(-1)).to.equal(14);
  });

  it("holds at most 64 MiB, and no request that exceeds a frame", () => {
    const group = new Group();
    for (let count = 0; count < 17; count++) group.send(4 * mebibyte);
    expect(group.codes).to.deep.equal([...Array(16), 14]);
    expect(() => group.send(8 * mebibyte)).to.throw("too large");
  });
});
