import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import type { Connection, ConnectionEvents, Network } from "#core/io/network";
import { PeerReachability } from "#prod/runtime/lifecycle/peer-reachability";
import { ignoredEvents } from "../../../support/ignored-events.ts";

describe("a node's view of peer reachability", () => {
  const address = "10.0.0.2:40911";
  let peers = [{ node: nodeId("n1"), address }];
  let now: number;
  let lines: string[];
  let events: ConnectionEvents;
  let reach: PeerReachability;
  let network: Network;

  beforeEach(() => {
    now = 0;
    lines = [];
    const logger = {
      info: (_fields: unknown, text?: string) => lines.push(`info ${text}`),
      warn: (_fields: unknown, text?: string) => lines.push(`warn ${text}`),
    };
    reach = new PeerReachability(
      () => peers,
      logger as never,
      () => false,
      () => now,
    );
    const connection: Connection = { send: () => true, queuedBytes: () => 0, close: () => undefined };
    network = reach.watch({
      listen: () => ({ close: () => undefined }),
      connect: (_address, _service, watching) => {
        events = watching;
        return connection;
      },
    });
  });

  const connected = (): readonly boolean[] => [...reach.peers()].map((peer) => peer.connected);
  /** Dials once per second, as a node does, and is refused. */
  const refuse = (seconds: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      network.connect(address, "peer-control", ignoredEvents);
      events.closed("refused");
      now += 1_000;
    }
  };

  it("logs once when a peer stays unreachable, and once when it returns", () => {
    refuse(10);
    expect(connected()).to.deep.equal([false]);
    expect(lines).to.deep.equal(["warn peer n1 has been unreachable for 3 s: refused"]);
    network.connect(address, "peer-control", ignoredEvents);
    events.opened();
    expect(connected()).to.deep.equal([true]);
    expect(lines.at(-1)).to.equal("info peer n1 is reachable again");
  });

  it("logs nothing for a peer that restarts quickly", () => {
    network.connect(address, "peer-control", ignoredEvents);
    events.opened();
    now = 60_000;
    events.closed("reset");
    expect(connected()).to.deep.equal([false]);
    refuse(2);
    network.connect(address, "peer-control", ignoredEvents);
    events.opened();
    expect([connected(), lines]).to.deep.equal([[true], []]);
  });

  it("tracks the group's current peers", () => {
    network.connect(address, "peer-control", ignoredEvents);
    events.opened();
    const before = peers;
    peers = [...peers, { node: nodeId("n2"), address: "10.0.0.3:40911" }];
    expect([...reach.peers()].map(({ peer, connected }) => [peer, connected])).to.deep.equal([
      ["n1", true],
      ["n2", false],
    ]);
    peers = before;
    expect(connected()).to.deep.equal([true]);
  });

  it("counts a peer as unreachable when the node closed its silent connection", () => {
    const connection = network.connect(address, "peer-control", ignoredEvents);
    events.opened();
    connection.close();
    expect(connected()).to.deep.equal([false]);
  });
});
