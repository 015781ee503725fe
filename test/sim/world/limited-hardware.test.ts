import { expect } from "chai";
import * as fc from "fast-check";
import { millisecond, second } from "#core/base/units";
import type { Connection, Service } from "#core/io/network";
import { calmSettings, type FaultSettings } from "#sim/faults/settings";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import { World } from "#sim/world/world";

/** Three hosts without latency, which record what they receive. */
function hosts(settings: Partial<FaultSettings>) {
  const noLatency = { "network.latencyMin": 0, "network.latencyMax": 0 };
  const world = new World({ seed: 1, settings: { ...calmSettings(), ...noLatency, ...settings } });
  const received: { to: number; bytes: number | string; at: number }[] = [];
  const events = (to: number) => ({
    opened: () => undefined,
    drained: () => undefined,
    frame: ({ length }: Uint8Array) => received.push({ to, bytes: length, at: world.scheduler.now }),
    closed: (reason: string) => received.push({ to, bytes: reason, at: world.scheduler.now }),
  });
  const processes = [0, 1, 2].map((n) => {
    const process = world.process(`n${n}`);
    world.begin(process);
    world.network.assignAddress(`10.0.0.${n}:1`, process);
    world.networkPort(process).listen(
      `10.0.0.${n}:1`,
      () => events(n),
      () => undefined,
    );
    return process;
  });
  const connect = (from: number, to: number, service: Service = "client"): Connection => {
    const connection = world.networkPort(processes[from]).connect(`10.0.0.${to}:1`, service, events(from));
    world.scheduler.run(0);
    return connection;
  };
  const run = () => {
    world.scheduler.run(100 * second);
    return received;
  };
  return { world, processes, connect, run, received };
}

const frame = (bytes: number): Uint8Array => new Uint8Array(bytes);

describe("the link of a host", () => {
  const slow = { "network.hostBytesPerSecond": 1_000 };

  it("is shared by the connections in one direction, and not between the directions", () => {
    for (const [from, to, seconds] of [
      [0, 2, 2],
      [2, 1, 2],
      [1, 0, 1],
    ]) {
      const { connect, run } = hosts(slow);
      for (const connection of [connect(0, 1), connect(from, to, "peer-bulk")]) connection.send(frame(1_000));
      expect(run().map(({ at }) => at)).to.eql([seconds * second, seconds * second]);
    }
  });

  it("lets a small frame pass the backlog of another connection", () => {
    const { connect, run } = hosts(slow);
    const [bulk, control] = [connect(0, 1, "peer-bulk"), connect(0, 1, "peer-control")];
    bulk.send(frame(5_000));
    control.send(frame(10));
    expect(run()).to.eql([
      { to: 1, bytes: 10, at: 20 * millisecond },
      { to: 1, bytes: 5_000, at: 5_010 * millisecond },
    ]);
  });

  it("keeps the order of each connection, and is never idle while a frame waits", async () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 2_000 }), { minLength: 1, maxLength: 10 });
    await fc.assert(
      fc.property(sizes, sizes, (first, other) => {
        const { connect, run } = hosts(slow);
        const connections = [connect(0, 1), connect(0, 2)];
        for (const [n, all] of [first, other].entries())
          for (const bytes of all) connections[n].send(frame(bytes));
        const received = run();
        const at = (host: number) => received.filter(({ to }) => to === host).map(({ bytes }) => bytes);
        expect([at(1), at(2)]).to.eql([first, other]);
        const total = [...first, ...other].reduce((sum, bytes) => sum + bytes);
        expect(received.at(-1).at).to.be.closeTo(total * millisecond, received.length);
      }),
    );
  });

  it("sends the queued frames before a close, but not after a crash", () => {
    const { world, processes, connect, run } = hosts(slow);
    const [closing, crashing] = [connect(0, 1), connect(2, 0)];
    for (const connection of [closing, crashing]) connection.send(frame(1_000));
    closing.close();
    world.network.onProcessExit(processes[2], "kill");
    expect(run()).to.eql([
      { to: 0, bytes: "reset", at: 0 },
      { to: 1, bytes: 1_000, at: second },
      { to: 1, bytes: "closed", at: second },
    ]);
  });

  it("does not limit an unmetered service", () => {
    const { world, connect, run } = hosts({ ...slow, "process.frameTime": second });
    world.network.unmetered.add("client");
    const connection = connect(0, 1);
    for (const bytes of [1_000, 2_000]) connection.send(frame(bytes));
    expect(run().map(({ at }) => at)).to.eql([0, 0]);
  });
});

describe("the CPU of a process", () => {
  it("delays the next event by the cost of each frame and of its bytes", () => {
    const { connect, run } = hosts({ "process.frameTime": 10, "process.bytesPerSecond": 1_000_000 });
    const connection = connect(0, 1);
    for (const bytes of [100, 200, 300]) connection.send(frame(bytes));
    expect(run().map(({ at }) => at)).to.eql([0, 110, 320]);
  });

  it("handles input between the callbacks of a chain of `soon`", () => {
    const { world, processes, connect, run } = hosts({ "process.frameTime": millisecond });
    const [inbound, outbound] = [connect(0, 1), connect(1, 2)];
    const clock = world.clock(processes[1]);
    const chain = (left: number): void => {
      outbound.send(frame(1));
      if (left > 0) clock.soon(() => chain(left - 1));
    };
    chain(100);
    world.scheduler.call(10 * millisecond, () => inbound.send(frame(2)));
    expect(run().find(({ to }) => to === 1).at).to.be.within(10 * millisecond, 12 * millisecond);
  });

  it("lets connections and timers take turns with a backlog", () => {
    const { world, processes, connect, run } = hosts({ "process.frameTime": millisecond });
    const [heavy, light] = [connect(0, 1), connect(2, 1)];
    for (let n = 0; n < 100; n++) heavy.send(frame(1));
    light.send(frame(2));
    const clock = world.clock(processes[1]);
    let firedAt = -1;
    clock.at(clock.monotonic() + 20 * millisecond, () => {
      firedAt = world.scheduler.now;
    });
    const received = run();
    expect(received.findIndex(({ bytes }) => bytes === 2)).to.equal(11);
    expect(received.at(-1).at).to.equal(100 * millisecond);
    expect(firedAt).to.be.within(20 * millisecond, 31 * millisecond);
  });

  it("does not exist by default", () => {
    const { processes, connect, run } = hosts({});
    connect(0, 1).send(frame(1_000));
    expect(run()).to.eql([{ to: 1, bytes: 1_000, at: 0 }]);
    expect(processes.map(({ cpu }) => cpu)).to.eql([undefined, undefined, undefined]);
  });
});

describe("the bandwidth of a disk", () => {
  it("is shared by all writes, except those of zeros", () => {
    const { world, processes } = hosts({
      "disk.bytesPerSecond": 100,
      "disk.writeMin": 0,
      "disk.writeMax": 0,
    });
    const disk = new SimDisk(new DiskWorld(world.scheduler, processes[0], world));
    const completedAt: Record<string, number> = {};
    for (const [name, value] of Object.entries({ first: 1, zeros: 0, last: 1 }))
      disk.open(name, "new", (_, file) =>
        file.write(0, [frame(100).fill(value)], () => {
          completedAt[name] = world.scheduler.now;
        }),
      );
    world.scheduler.run(10 * second);
    expect(completedAt).to.eql({ zeros: 0, first: second, last: 2 * second });
  });
});

describe("the conditions of a client", () => {
  /** Host 0 is the client. */
  function client(settings: Partial<FaultSettings>) {
    const all = hosts(settings);
    const [process] = all.processes;
    all.world.makeClient(process);
    return { ...all, process, clock: all.world.clock(process) };
  }

  it("limit its link, which its connections share, and no link between servers", () => {
    const { connect, run } = client({ "client.bytesPerSecond": 1_000 });
    for (const connection of [connect(1, 2), connect(0, 1), connect(0, 2)]) connection.send(frame(1_000));
    expect(run().map(({ at }) => at)).to.eql([0, 2 * second, 2 * second]);
  });

  it("delay each of its dials", () => {
    const { connect, run } = client({ "client.lookupMax": 4 * second });
    for (const connection of [connect(1, 2), connect(0, 1)]) connection.send(frame(1));
    const [ofServer, ofClient] = run();
    expect(ofServer.at).to.equal(0);
    expect(ofClient.at).to.be.within(2 * second, 4 * second);
  });

  it("pause it after a frame has arrived, and keep its frames in order and ahead of its timers", () => {
    const { world, connect, run, clock, received } = client({ "client.pause": 1 });
    const connection = connect(1, 0);
    for (const bytes of [1, 2]) connection.send(frame(bytes));
    world.scheduler.run(0);
    world.settings["client.pause"] = 0;
    clock.at(clock.monotonic() + 1, () => received.push({ bytes: "timer" }));
    expect(run().map(({ bytes }) => bytes)).to.eql([1, 2, "timer"]);
    expect(received[0].at).to.be.above(1);
  });

  it("let a handler advance its clock, and hold back what it sends afterwards", () => {
    const { connect, run, clock, process } = client({ "client.block": 1 });
    const connection = connect(0, 1);
    const start = clock.monotonic();
    connection.send(frame(1));
    process.conditions.runHandler();
    const blocked = clock.monotonic() - start;
    connection.send(frame(2));
    expect(blocked).to.be.above(0);
    expect(run().map(({ at }) => at)).to.eql([0, blocked]);
  });
});
