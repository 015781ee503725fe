import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { credentials, makeClientConstructor } from "@grpc/grpc-js";
import { expect } from "chai";
import { jsonOutcome, LogClient, Refusal } from "#prod/index";
import { checkedPeers } from "#prod/platform/process/peer-list";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { loadLogService } from "#prod/runtime/grpc/proto";
import {
  type Application,
  type Command,
  loadConfig,
  makeLogger,
  Program,
  QuorumServer,
} from "#prod/server-exports";
import { freePorts } from "../../../support/free-ports.ts";

/** Theatre tickets: each seat is sold to one person. */
class Seats extends Program<{ readonly seat: string; readonly person: string }, number> {
  readonly sold = this.map<string>("sold");

  check(input: unknown): { readonly seat: string; readonly person: string } {
    const { seat, person } = input as { seat?: unknown; person?: unknown };
    if (typeof seat !== "string" || typeof person !== "string") throw new Refusal("a seat and a person");
    return { seat, person };
  }

  execute({ seat, person }: { readonly seat: string; readonly person: string }): number {
    const owner = this.sold.get(seat);
    if (owner !== undefined) throw new Refusal(`${seat} belongs to ${owner}`);
    this.sold.set(seat, person);
    return this.sold.size;
  }
}

class Group<P extends Application> {
  readonly servers: QuorumServer<P>[] = [];
  readonly peers: string;
  private readonly directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-program-"));
  private readonly ports: readonly number[];
  private readonly application: () => P;
  private readonly tls: boolean;

  /** @param tls whether nodes authenticate each other with certificates and admit no client. */
  constructor(ports: readonly number[], application: () => P, tls = false) {
    this.tls = tls;
    this.ports = ports;
    this.application = application;
    this.peers = ports
      .slice(0, ports.length / 2)
      .map((port, i) => `n${i}-127.0.0.1:${port}`)
      .join(";");
    const plan = { directory: this.fileOf("certs"), peers: checkedPeers(this.peers), clients: [] };
    if (tls) makeCredentials({ ...plan, hosts: [], days: 1, renew: false });
  }

  private fileOf(...names: readonly string[]): string {
    return path.join(this.directory, ...names);
  }

  async start(i: number): Promise<QuorumServer<P>> {
    const flags = {
      dLegerSelfId: `n${i}`,
      dLegerPeers: this.peers,
      storePathRootDir: this.fileOf(`n${i}`),
      httpPort: String(this.ports[this.ports.length / 2 + i]),
      ...(this.tls && {
        tlsCa: this.fileOf("certs", "ca.pem"),
        tlsCert: this.fileOf("certs", `n${i}.pem`),
        tlsKey: this.fileOf("certs", `n${i}-key.pem`),
      }),
    };
    const { application } = this;
    const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2), {
      application,
    });
    this.servers[i] = server;
    await server.start();
    return server;
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop()));
    fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

/** What a client in another language receives: the outcome of one append over gRPC. */
function outcomeByGrpc(address: string, data: string): Promise<Uint8Array> {
  const Log = makeClientConstructor(loadLogService(), "Log");
  const client = new Log(address, credentials.createInsecure());
  return new Promise<Uint8Array>((resolve, reject) => {
    client["Append"]({ data: Buffer.from(data) }, (error: Error | null, answer: { outcome: Uint8Array }) => {
      client.close();
      if (error === null) resolve(answer.outcome);
      else reject(error);
    });
  });
}

describe("a program on three servers", function () {
  this.timeout(60_000);

  it("serves commands and queries on every node, and survives the loss of its leader @slow", async () => {
    const group = new Group(await freePorts(6), () => new Seats());
    const log = new LogClient({ peers: group.peers });
    try {
      await Promise.all([0, 1, 2].map((i) => group.start(i)));
      const [a, b, c] = group.servers as [QuorumServer<Seats>, QuorumServer<Seats>, QuorumServer<Seats>];
      expect(await a.propose({ seat: "A1", person: "Ann" })).to.equal(1);
      expect(await b.propose({ seat: "A2", person: "Bo" })).to.equal(2);
      const refused = await c.propose({ seat: "A1", person: "Cy" }).catch((error: unknown) => error);
      expect(refused).to.be.instanceOf(Refusal).with.property("message", "A1 belongs to Ann");
      for (const server of group.servers)
        expect(await server.query(({ sold }) => [...sold])).to.deep.equal([
          ["A1", "Ann"],
          ["A2", "Bo"],
        ]);
      const { outcome } = await log.append(JSON.stringify({ seat: "A3", person: "Di" }));
      expect(jsonOutcome<number>(outcome)).to.equal(3);
      const persons = Array.from({ length: 200 }, (_, n) => JSON.stringify({ seat: `B${n}`, person: "Flo" }));
      const sold: number[] = [];
      for await (const each of log.appendAll(persons)) sold.push(jsonOutcome<number>(each.outcome));
      expect(sold).to.deep.equal(persons.map((_, n) => n + 4));
      const nonsense = await log.append("no command");
      expect(() => jsonOutcome(nonsense.outcome)).to.throw(Refusal);
      const { leader } = await log.status();
      const at = Number(leader.slice(1));
      await group.servers[at]?.stop();
      const others = group.servers.filter((_, i) => i !== at);
      expect(await others[0]?.propose({ seat: "A4", person: "Ed" })).to.equal(204);
      expect(await others[1]?.query(({ sold }) => sold.get("A4"))).to.equal("Ed");
      const again = await group.start(at);
      expect(await again.query(({ sold }) => sold.size)).to.equal(204);
      expect(await again.query(({ sold }) => sold.get("A1"), { linearizable: false })).to.equal("Ann");
    } finally {
      await log.close();
      await group.stop();
    }
  });

  it("is reachable from every node when only nodes have certificates @slow", async () => {
    const group = new Group(await freePorts(6), () => new Seats(), true);
    try {
      await Promise.all([0, 1, 2].map((i) => group.start(i)));
      for (const [i, server] of group.servers.entries())
        expect(await server.propose({ seat: `A${i}`, person: "Ann" })).to.equal(i + 1);
      expect(await group.servers[0]?.query(({ sold }) => sold.size)).to.equal(3);
    } finally {
      await group.stop();
    }
  });

  it("times out in a group that never forms, and names the nodes it waited for @slow", async () => {
    const group = new Group(await freePorts(6), () => new Seats());
    try {
      const alone = await group.start(0);
      const began = performance.now();
      const fault = (call: Promise<unknown>): Promise<unknown> => call.catch((error: unknown) => error);
      const faults = await Promise.all([
        fault(alone.propose({ seat: "A1", person: "Ann" }, { timeoutMs: 1_500 })),
        fault(alone.query(({ sold }) => sold.size, { timeoutMs: 1_500 })),
      ]);
      expect(performance.now() - began).to.be.at.least(1_490);
      for (const each of faults)
        expect(each)
          .to.include({ code: "timeout" })
          .with.property("message")
          .that.matches(/n1, n2 did not/);
      const given = fault(alone.propose({ seat: "A1", person: "Ann" }));
      await alone.stop();
      expect(await given).to.include({ code: "cancelled" });
    } finally {
      await group.stop();
    }
  });

  it("can use raw bytes, and stops its node when a command throws @slow", async () => {
    const counted: Application = {
      apply: ({ body }: Command) => {
        if (body.length === 0) throw new RangeError("nothing to count");
        return Uint8Array.of(body.length);
      },
      snapshot: () => [][Symbol.iterator](),
      restore: () => undefined,
    };
    const group = new Group(await freePorts(2), () => counted);
    try {
      const server = await group.start(0);
      expect(await server.propose(Uint8Array.of(1, 2, 3))).to.deep.equal(Uint8Array.of(3));
      const reported = await outcomeByGrpc(group.peers.slice("n0-".length), "four");
      expect([...reported]).to.deep.equal([4]);
      await server.propose(new Uint8Array(0), { timeoutMs: 1_000 }).catch(() => undefined);
      const [status] = [...server.node.groups.values()].map((one) => one.status());
      expect(status?.standing).to.equal("failed");
      expect(status?.reason).to.match(/^the program failed at entry \d+: RangeError: nothing to count$/);
      await server.stop();
      const fault = await group.start(0).catch((error: unknown) => error);
      expect(fault).to.have.property("code", "program-failed");
    } finally {
      await group.stop();
    }
  });
});

describe("a query", () => {
  /** Has no StateMap: its state is an ordinary array. */
  class Lengths implements Application {
    readonly lengths: number[] = [];

    apply({ body }: Command): Uint8Array {
      this.lengths.push(body.length);
      return new Uint8Array(0);
    }

    snapshot(): Iterator<Uint8Array> {
      return [][Symbol.iterator]();
    }

    restore(): void {}
  }

  it("returns a copy, which the caller may edit @slow", async () => {
    const group = new Group(await freePorts(2), () => new Lengths());
    try {
      const server = await group.start(0);
      await server.propose(new Uint8Array(3));
      (await server.query(({ lengths }) => lengths)).push(4);
      (await server.query(async ({ lengths }) => ({ lengths }))).lengths.push(5);
      expect(await server.query(({ lengths }) => lengths)).to.deep.equal([3]);
    } finally {
      await group.stop();
    }
  }).timeout(30_000);
});
