import { expect } from "chai";
import { kibibyte, millisecond, second } from "#core/base/units";
import { firstDlsn } from "#core/stream/dlsn";
import { ProxyClient } from "#core/stream/proxy-client";
import { StreamAdmission } from "#core/stream/stream-admission";
import { FakeClock } from "../metadata/support/fake-clock.ts";

const payload = new Uint8Array(16 * kibibyte);
const recordTime = 20 * millisecond;

/** Completes one record after another, each in `recordTime`. */
function slowServer(clock) {
  let busyUntil = 0;
  return (done) => {
    busyUntil = Math.max(busyUntil, clock.monotonic()) + recordTime;
    clock.at(busyUntil, done);
  };
}

/** A client of one slow proxy, which never answers for the stream "stalled" once it has issued a session. */
function slowProxy() {
  const clock = new FakeClock(0);
  const serve = slowServer(clock);
  const received = [];
  const dial = (_address, events) => {
    clock.soon(() => events.opened());
    const send = ({ id, stream, origin }) => {
      if (origin.session === "") return clock.soon(() => events.answered(id, { session: "1/1:0:0" }));
      received.push(stream);
      if (stream !== "stalled") serve(() => events.answered(id, { dlsn: firstDlsn }));
    };
    return { send, ping: (onResponse) => clock.soon(onResponse), close: () => undefined };
  };
  const client = new ProxyClient({ clock, random: { draw: () => 0 } }, { dial });
  client.setProxies(["a:1"]);
  const write = (stream, count, timeout) => {
    const results = [];
    const done = (error) => results.push(error === undefined ? "ok" : `${error.code} ${error.retry}`);
    for (let n = 0; n < count; n++) client.write(stream, payload, undefined, done, timeout);
    return results;
  };
  return { clock, client, received, write };
}

describe("a stream client under overload", () => {
  it("refuses the records that cannot finish in time, and sends none of those", () => {
    const { clock, received, write } = slowProxy();
    const results = write("heavy", 300, 2 * second);
    clock.pass(2 * second);
    const stored = results.filter((result) => result === "ok").length;
    expect(stored).to.be.above(70);
    expect(received.length).to.equal(stored);
    expect(results.filter((result) => result === "pending-full later").length).to.equal(300 - stored);
  });

  it("keeps records without a timeout for as long as the proxy makes progress", () => {
    const { clock, write } = slowProxy();
    const results = Array.from({ length: 2_000 }, (_, n) => write(`s${n}`, 2));
    clock.pass(85 * second);
    expect(results.flat()).to.deep.equal(Array(4_000).fill("ok"));
  });

  it("leaves no timer when it is closed", () => {
    const { clock, client, received, write } = slowProxy();
    write("stalled", 1);
    clock.pass(100 * millisecond);
    expect(received).to.deep.equal(["stalled"]);
    client.close();
    const { fired } = clock;
    clock.pass(10 * second);
    expect(clock.fired).to.equal(fired);
  });

  it("sends no waiting record once a callback has closed it", () => {
    const { clock, client, received, write } = slowProxy();
    let receivedBeforeClose = 0;
    client.write("heavy", payload, undefined, () => {
      receivedBeforeClose = received.length;
      client.close();
    });
    const results = write("heavy", 100);
    clock.pass(10 * second);
    expect(results.filter((result) => result.startsWith("closed")).length).to.equal(
      101 - receivedBeforeClose,
    );
    expect(received.length).to.equal(receivedBeforeClose).and.to.be.within(1, 50);
  });

  it("lets a light stream pass a heavy one", () => {
    const { clock, write } = slowProxy();
    write("heavy", 500);
    clock.pass(second);
    const results = write("light", 1);
    clock.pass(second);
    expect(results).to.deep.equal(["ok"]);
  });

  it("leaves the room of a stalled stream to the others", () => {
    const { clock, received, write } = slowProxy();
    write("stalled", 500);
    clock.pass(100 * millisecond);
    const results = write("other", 100);
    clock.pass(4 * second);
    expect(results).to.deep.equal(Array(100).fill("ok"));
    expect(received.filter((stream) => stream === "stalled").length).to.be.below(20);
  });
});

describe("a write proxy under overload", () => {
  it("lets the clients of a stream take turns, in each one's order, and reports the backlog", () => {
    const clock = new FakeClock(0);
    const serve = slowServer(clock);
    const admission = new StreamAdmission(clock, () => true);
    const stored = [];
    const submit = (client, n) =>
      admission.submit(
        { stream: "s", client, bytes: payload.length },
        () => stored.push(`${client}${n}`),
        (done) => serve(() => done(undefined, { dlsn: firstDlsn })),
      );
    for (let n = 0; n < 200; n++) submit("heavy", n);
    submit("light", 0);
    clock.pass(second);
    expect(stored).to.include("light0");
    expect(admission.load.isOverloaded).to.equal(true);
    clock.pass(4 * second);
    expect(stored.filter((name) => name !== "light0")).to.deep.equal(
      Array.from({ length: 200 }, (_, n) => `heavy${n}`),
    );
    expect(admission.load).to.include({ isOverloaded: false, waitingBytes: 0 });
  });
});
