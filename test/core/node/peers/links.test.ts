import { expect } from "chai";
import type { GroupId, NodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import type { Timer } from "#core/io/clock";
import type { Address, Connection, ConnectionEvents, Service } from "#core/io/network";
import { defaultLimits } from "#core/node/config";
import { type LinkGroup, PeerLinks } from "#core/node/peers/links";
import { encodeHello, encodeRefusal, type Hello } from "#core/node/peers/peer-frame";
import type { NodePorts } from "#core/node/ports";
import { FakeClock } from "../../metadata/support/fake-clock.ts";

const group = "g" as GroupId;

function helloOf(from: string): Hello {
  const voters = ["n0", "n1", "n2"] as NodeId[];
  const names = { from: from as NodeId, directoryId: "0123456789abcdef", cluster: "", voters, peers: [] };
  return { ...names, versionLow: 1, versionHigh: 1, stage: "active", entryBodyBytesMax: 1 };
}

class Accepting {
  readonly surplus: string[] = [];
  readonly links: PeerLinks;
  private readonly closed: boolean[] = [];

  constructor() {
    const reported = {
      group,
      others: ["n1", "n2"] as NodeId[],
      hello: () => helloOf("n0"),
      onHello: () => undefined,
      surplus: (peer: string, reason: string) => void this.surplus.push(`${peer}: ${reason}`),
    } as unknown as LinkGroup;
    // connectionsMax bounds only clients, so a limit of one still leaves all peers their connections.
    const limits = { ...defaultLimits, connectionsMax: 1 };
    this.links = new PeerLinks({} as NodePorts, limits, new Map([[group, reported]]), new Map());
  }

  /** @param from the node that identifies itself on the connection, if any. */
  accept(service: Service, from?: string): void {
    const at = this.closed.push(false) - 1;
    const connection = {
      send: () => true,
      close: () => {
        this.closed[at] = true;
      },
    } as unknown as Connection;
    const events = this.links.accept(connection, service);
    if (from !== undefined) events.frame(encodeHello("hello", group, helloOf(from)));
  }

  /** The numbers of the accepted connections that are still open. */
  get open(): number[] {
    return this.closed.flatMap((closed, at) => (closed ? [] : [at]));
  }
}

describe("peer connections", () => {
  it("cost almost nothing on a node without peers", () => {
    const clock = new FakeClock(0);
    const links = new PeerLinks({ clock } as unknown as NodePorts, defaultLimits, new Map(), new Map());
    links.start();
    clock.pass(10 * second);
    expect(clock.fired).to.be.at.most(10);
    links.stop();
  });

  it("have their own limit: the newest few per peer and lane stay open, and the rest are logged", () => {
    const world = new Accepting();
    for (const peer of ["n1", "n2"])
      for (const lane of ["peer-control", "peer-bulk"] as const)
        for (let at = 0; at < 4; at++) world.accept(lane, peer);
    expect(world.open).to.have.length(16);
    expect(world.surplus).to.deep.equal([]);
    world.accept("peer-bulk", "n1");
    expect(world.open).to.not.include(4);
    expect(world.open).to.have.length(16);
    expect(world.surplus).to.deep.equal(["n1: more than 4 of one peer (peer-bulk)"]);
  });

  it("on which no peer has identified itself are bounded too, and do not displace the others", () => {
    const world = new Accepting();
    world.accept("peer-control", "n1");
    for (let at = 0; at < 70; at++) world.accept("peer-bulk");
    expect(world.open).to.deep.equal([0, ...Array.from({ length: 64 }, (_, at) => at + 7)]);
    expect(world.surplus).to.have.length(6);
    world.accept("peer-bulk", "n2");
    expect(world.open.slice(0, 1)).to.deep.equal([0]);
    expect(world.open).to.include(71);
  });
});

/** One node's links to n1, and the connections that they dial. `later` advances time. */
class Dialling {
  readonly dialled: { readonly events: ConnectionEvents; closed: boolean }[] = [];
  private timers: (() => void)[] = [];

  constructor(names: readonly string[]) {
    const refuse = { code: "wrong-cluster", message: "another cluster" };
    const groups = names.map((name) => [
      name as GroupId,
      {
        group: name,
        others: ["n1"] as NodeId[],
        hello: () => helloOf("n0"),
        onHello: ({ cluster }: Hello) => (cluster === "" ? undefined : refuse),
        announcing: () => false,
        refused: () => undefined,
        refusedBy: () => undefined,
        peerUp: () => undefined,
        roundTrip: () => undefined,
        peerLost: () => undefined,
        fallbackAddresses: () => [],
      } as unknown as LinkGroup,
    ]) as [GroupId, LinkGroup][];
    const connect = (_address: Address, service: Service, events: ConnectionEvents): Connection => {
      const dialled = { events, closed: false };
      if (service === "peer-control") this.dialled.push(dialled);
      const close = (): void => {
        dialled.closed = true;
      };
      return { send: () => true, queuedBytes: () => 0, close };
    };
    const at = (_time: number, done: () => void): Timer => {
      this.timers.push(done);
      return { cancel: () => undefined } as Timer;
    };
    const ports = { clock: { monotonic: () => 0, at }, network: { connect }, random: { draw: () => 0 } };
    const addresses = new Map([["n1" as NodeId, "n1.example:1"]]);
    new PeerLinks(ports as unknown as NodePorts, defaultLimits, new Map(groups), addresses).start();
  }

  later(): void {
    for (const done of this.timers.splice(0)) done();
  }
}

describe("a peer's address that leads to another node", () => {
  const refusal = (name: string): Uint8Array =>
    encodeRefusal(name as GroupId, { code: "unknown-node", message: "n0 is no other voter" });

  it("is dialled again after that node refuses, so that the name is resolved again", () => {
    const world = new Dialling(["g"]);
    world.dialled[0]?.events.opened();
    world.dialled[0]?.events.frame(refusal("g"));
    expect(world.dialled[0]?.closed).to.equal(true);
    world.later();
    expect(world.dialled).to.have.length(2);
  });

  it("is dialled again after this node refuses that one for belonging to another cluster", () => {
    const world = new Dialling(["g"]);
    world.dialled[0]?.events.opened();
    world.dialled[0]?.events.frame(
      encodeHello("welcome", group, { ...helloOf("n1"), cluster: "0123456789abcdef0123456789abcdef" }),
    );
    world.later();
    expect(world.dialled).to.have.length(2);
  });

  it("is kept while one of several groups is accepted there", () => {
    const world = new Dialling(["g", "h"]);
    world.dialled[0]?.events.opened();
    world.dialled[0]?.events.frame(refusal("h"));
    world.dialled[0]?.events.frame(encodeHello("welcome", group, helloOf("n1")));
    world.dialled[0]?.events.frame(refusal("h"));
    world.later();
    expect(world.dialled).to.have.length(1);
    expect(world.dialled[0]?.closed).to.equal(false);
  });
});
