import { expect } from "chai";
import { millisecond, second } from "#core/base/units";
import { RemotingLinks } from "#core/broker/client/remoting-links";
import { encodeCommand, noBody } from "#core/broker/protocol/remoting";
import type { OutboundEvents } from "#core/io/wire";
import { FakeClock } from "../metadata/support/fake-clock.ts";

describe("the timeout of a remoting request", () => {
  let clock: FakeClock;
  let links: RemotingLinks;
  let connections: OutboundEvents[];
  /** By request id. */
  let results: string[];

  beforeEach(() => {
    [clock, connections, results] = [new FakeClock(0), [], []];
    const connect = (_address, _protocol, events: OutboundEvents) => {
      connections.push(events);
      return { send: () => true, close: () => undefined };
    };
    links = new RemotingLinks({ clock, wires: { connect } });
  });

  function send(lane?: "sends"): void {
    const at = results.push("pending") - 1;
    links.send("broker:1", { code: 1, timeout: second, lane }, (error) => {
      results[at] = error === undefined ? "answered" : "failed";
    });
  }

  function answer(opaque: number): void {
    const response = { code: 0, opaque, isResponse: true, isOneWay: false, fields: {}, body: noBody };
    connections[0].frame(encodeCommand(response));
  }

  it("starts again whenever its own connection makes progress", () => {
    send();
    send("sends");
    for (let step = 0; step < 50; step++) {
      clock.pass(900 * millisecond);
      connections[0].progress();
    }
    expect(results).to.deep.equal(["pending", "failed"]);
    clock.pass(second);
    expect(results).to.deep.equal(["failed", "failed"]);
  });

  it("is extended by responses to earlier requests, but not by those to later ones", () => {
    for (let count = 0; count < 5; count++) send();
    connections[0].opened();
    for (const opaque of [1, 2, 4]) {
      clock.pass(900 * millisecond);
      answer(opaque);
    }
    clock.pass(900 * millisecond);
    expect(results).to.deep.equal(["answered", "answered", "failed", "answered", "pending"]);
  });
});
