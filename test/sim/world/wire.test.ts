import { expect } from "chai";
import * as fc from "fast-check";
import { getU32, putU32 } from "#core/base/bytes";
import type { Address } from "#core/io/network";
import type { WireProtocol } from "#core/io/wire";
import { calmSettings, type FaultSettings } from "#sim/faults/settings";
import { World } from "#sim/world/world";
import { EchoConnection } from "../../io-conformance/echo-server.ts";

const protocol: WireProtocol = { name: "echo", frameBytesMax: 1 << 20, firstFrameBytesMax: 1 << 20 };
const second = 1_000_000;
const address: Address = "10.0.0.1:2181";

/** An echo server on one machine, and clients on another. */
class EchoWorld {
  readonly world: World;
  readonly server;
  readonly client;
  readonly accepted: EchoConnection[] = [];

  constructor(settings: Partial<FaultSettings> = {}, seed = 1) {
    this.world = new World({ seed, settings: { ...calmSettings(), ...settings } });
    this.server = this.world.process("n0");
    this.client = this.world.process("n1");
    this.world.begin(this.server);
    this.world.begin(this.client);
    const accept = (connection: EchoConnection["connection"]): EchoConnection => {
      const echo = new EchoConnection(connection);
      this.accepted.push(echo);
      return echo;
    };
    const options = { address, protocol, connectionsMax: 10 };
    this.world.wirePort(this.server).listen(options, accept, () => undefined);
  }

  dial(to = address) {
    const answers: number[] = [];
    const closes: string[] = [];
    const connection = this.world.wirePort(this.client).connect(to, protocol, {
      opened: () => undefined,
      frame: (frame) => answers.push(getU32(frame, 0)),
      drained: () => undefined,
      closed: (reason) => closes.push(reason),
    });
    this.run(20_000);
    return { connection, answers, closes };
  }

  run(micros: number): void {
    this.world.scheduler.run(this.world.scheduler.now + micros);
  }

  die(how: "kill" | "power"): void {
    this.server.up = false;
    this.server.life += 1;
    this.server.machineUp = how === "kill";
    this.world.network.onProcessExit(this.server, how);
  }

  /** Connections that one of the two machines still holds. */
  get held(): number {
    const { network } = this.world;
    return network.ends(this.server).size + network.ends(this.client).size;
  }
}

function frameOf(number: number, bytes = 4): Uint8Array {
  const frame = new Uint8Array(bytes);
  putU32(frame, 0, number);
  return frame;
}

/** Interleaves faults and requests. @returns what the client saw. */
function simulate(seed: number, actions: readonly string[]) {
  const faults = { "network.slow": 0.3, "network.stall": 0.1, "network.stallMax": 20_000 };
  const echo = new EchoWorld({ ...faults, "network.reset": 0.002, "network.bufferBytes": 20_000 }, seed);
  const { connection, answers, closes } = echo.dial();
  const { network, scheduler } = echo.world;
  const [from, to] = [echo.client, echo.server];
  let sent = 0;
  let cuts = 0;
  for (const action of actions) {
    if (action === "send") sent += connection.send(frameOf(sent, 4 + (sent % 3) * 9_000)) ? 1 : 0;
    else if (action === "pause") connection.pause();
    else if (action === "resume") connection.resume();
    else if (action === "clog") network.clog(to, from, scheduler.now + 5_000);
    else if (action === "cut") {
      network.cut(from, to);
      cuts += 1;
    } else if (action === "heal" && cuts > 0) {
      network.heal(from, to);
      cuts -= 1;
    } else echo.run(1_000);
  }
  for (; cuts > 0; cuts--) network.heal(from, to);
  connection.resume();
  connection.end();
  echo.run(20 * second);
  if (closes[0] !== "closed" && actions.includes("cut")) {
    // As in TCP, a reset is lost in a partition. The server learns of it only when it sends.
    for (const accepted of echo.accepted) accepted.connection.send(frameOf(0));
    echo.run(20 * second);
  }
  return { answers, closes, sent, held: echo.held, hash: echo.world.hash.digest() };
}

const actions = fc.array(
  fc.constantFrom("send", "send", "send", "send", "cut", "heal", "clog", "pause", "resume", "pass", "pass"),
  { maxLength: 150 },
);

describe("simulated foreign protocols", () => {
  it("answer every frame once and in order despite partitions, clogs, stalls and pauses, or break", async () => {
    let whole = 0;
    let broken = 0;
    await fc.assert(
      fc.property(fc.nat(), actions, (seed, list) => {
        const { answers, closes, sent, held } = simulate(seed, list);
        expect(answers).to.deep.equal(Array.from({ length: answers.length }, (_, i) => i));
        expect(closes.length).to.equal(1);
        if (closes[0] === "closed") expect(answers.length).to.equal(sent);
        else broken += 1;
        if (closes[0] === "closed") whole += 1;
        expect(held, "both machines have forgotten the connection").to.equal(0);
      }),
      // Resets are rare, so only a long exchange is sure to have one.
      {
        numRuns: 100,
        examples: [
          [1, Array.from({ length: 6_000 }, (_, n) => (n % 2 === 0 ? "send" : "pass"))],
          // A reset during a partition.
          [956_255_781, ["cut", "send"]],
        ],
      },
    );
    expect(whole).to.be.greaterThan(50);
    expect(broken).to.be.greaterThan(0);
  });

  it("repeat a run from its seed, event by event", async () => {
    const steps = fc.array(fc.constantFrom("send", "pass"), { minLength: 60 });
    const [list] = await fc.sample(steps, { numRuns: 1 });
    expect(simulate(7, list)).to.deep.equal(simulate(7, list));
    expect(simulate(8, list).hash).to.not.equal(simulate(7, list).hash);
  });

  it("notify the client of a killed server immediately, and of a power loss only by a timeout", () => {
    const killed = new EchoWorld();
    const reported = killed.dial();
    killed.die("kill");
    killed.run(second);
    expect(reported.closes).to.deep.equal(["reset"]);
    const dark = new EchoWorld();
    const silent = dark.dial();
    dark.die("power");
    dark.run(10 * second);
    expect(silent.closes).to.deep.equal([]);
    silent.connection.send(frameOf(1));
    dark.run(10 * second);
    expect(silent.closes).to.deep.equal(["timeout"]);
  });

  it("detect the power loss of a server that had stopped reading", () => {
    const echo = new EchoWorld();
    const { connection, closes } = echo.dial();
    echo.accepted[0]?.connection.pause();
    connection.send(frameOf(1));
    echo.run(10 * second);
    expect(closes, "a server may pause for as long as it likes").to.deep.equal([]);
    echo.die("power");
    echo.run(10 * second);
    expect(closes).to.deep.equal(["timeout"]);
  });

  it("reset a connection between a foreign protocol and the log's own port", () => {
    const echo = new EchoWorld();
    const { world, client, server } = echo;
    const closes: string[] = [];
    const events = { opened: () => undefined, frame: () => undefined, drained: () => undefined };
    const closed = (reason: string): void => void closes.push(reason);
    world.networkPort(client).connect(address, "client", { ...events, closed });
    const logAddress = "10.0.0.1:20911";
    world.network.assignAddress(logAddress, server);
    const refuse = (): never => expect.fail("nobody is accepted");
    world.networkPort(server).listen(logAddress, refuse, () => undefined);
    echo.run(second);
    expect(closes).to.deep.equal(["reset"]);
    expect(echo.dial(logAddress).closes).to.deep.equal(["reset"]);
  });
});
