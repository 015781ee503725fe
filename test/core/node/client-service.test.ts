import { expect } from "chai";
import type { GroupId, NodeId } from "#core/base/brand";
import { ByteWriter } from "#core/base/bytes";
import { type Entry, emptyLogEnd, encodeEntries } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { defaultCommitLogLimits } from "#core/commitlog/limits";
import type { ClientRequest, ClientResponse } from "#core/commitlog/protocol";
import { encodeRequest } from "#core/commitlog/request-codec";
import { decodeResponse } from "#core/commitlog/response-codec";
import type { Connection } from "#core/io/network";
import type { TraceEvent } from "#core/io/trace";
import { ClientConnection } from "#core/node/client-service";
import { defaultLimits } from "#core/node/config";
import type { Group } from "#core/node/group";
import type { NodePorts } from "#core/node/ports";
import { ReadBudget } from "#core/node/read-throttle";
import { Reads } from "#core/node/reads";

const group = "g0" as GroupId;
const mebibyte = 1_048_576;
const entryBytes = 262_144;
const bufferBytes = 4 * mebibyte;

/** A log of 256 KiB entries, in memory or on a disk whose reads the test completes. */
class Served {
  readonly entries: Entry[] = encodeEntries(
    emptyLogEnd,
    1,
    Array.from({ length: 32 }, () => ({
      kind: "data" as const,
      body: new Uint8Array(entryBytes),
      session: 0,
      sequence: 0,
    })),
  );
  readonly later: (() => void)[] = [];
  readonly events: TraceEvent[] = [];
  readonly turns: ReadBudget;
  readonly reads: Reads;
  /** Pending disk reads. Each fails if it is called with an error. */
  readonly disk: ((error?: Error) => void)[] = [];
  hot = true;
  cluster = "";
  private readonly ports: NodePorts;

  constructor() {
    const clock = {
      monotonic: () => 0,
      wall: () => 0,
      at: () => ({ cancel: () => undefined }),
      soon: (fire: () => void) => void this.later.push(fire),
    };
    const trace = { detailed: false, emit: (event: TraceEvent) => void this.events.push(event) };
    this.ports = { clock, trace } as unknown as NodePorts;
    this.turns = new ReadBudget(clock);
    this.reads = new Reads({
      clock,
      onPeakTails: () => undefined,
      tailsMax: 9,
      readsMax: 9,
      staleness: () => undefined,
      appliedIndex: this.entries.length - 1,
      confirm: () => undefined,
      fromWindow: (first, bytesMax) => (this.hot ? this.upTo(first, bytesMax) : undefined),
      fromDisk: (first, { bytesMax }, done) =>
        void this.disk.push((error) =>
          done(error, { before: emptyLogEnd, entries: this.upTo(first, bytesMax) }),
        ),
    });
  }

  private upTo(first: number, bytesMax: number): Entry[] {
    return this.entries.slice(first, first + Math.max(1, Math.floor(bytesMax / entryBytes)));
  }

  connect(limits: Partial<typeof defaultLimits> = {}, cluster = ""): Client {
    const now = (): string => this.cluster;
    const served = {
      group,
      get cluster() {
        return now();
      },
      directoryId: "",
      leader: "",
      nodes: [],
      commitLogLimits: defaultCommitLogLimits,
      get: this.reads.get.bind(this.reads),
      tail: this.reads.tail.bind(this.reads),
    } as unknown as Group;
    const config = { self: "n0" as NodeId, limits: { ...defaultLimits, ...limits } };
    return new Client(
      { cluster },
      (connection) =>
        new ClientConnection(
          connection,
          config as ConstructorParameters<typeof ClientConnection>[1],
          this.ports,
          new Map([[group, served]]),
          this.turns,
          () => undefined,
        ),
    );
  }

  /** One turn of the clock. */
  turn(): void {
    for (const fire of this.later.splice(0)) fire();
  }
}

/** The client's end of a connection. Responses stay in the buffer until the client reads them. */
class Client implements Connection {
  readonly answers: ClientResponse[] = [];
  closed = false;
  private readonly server: ClientConnection;
  private queue: Uint8Array[] = [];
  private queued = 0;
  private refused = false;
  private requests = 0;

  constructor({ cluster }, make: (connection: Connection) => ClientConnection) {
    this.server = make(this);
    const hello = { group, cluster, name: "reader", token: "" };
    this.ask({ type: "client-hello", ...hello, versionLow: 6, versionHigh: 6 });
  }

  send(frame: Uint8Array): boolean {
    if (this.queued + frame.length > bufferBytes && this.queue.length > 0) {
      this.refused = true;
      return false;
    }
    this.queue.push(frame);
    this.queued += frame.length;
    return true;
  }

  queuedBytes(): number {
    return this.queued;
  }

  close(): void {
    this.closed = true;
  }

  ask(request: Record<string, unknown>): void {
    const writer = new ByteWriter();
    this.requests += 1;
    encodeRequest(writer, { ...request, requestId: this.requests } as unknown as ClientRequest);
    this.server.frame(writer.finish());
  }

  /** Requests 1 MiB of the log repeatedly, without waiting for responses. */
  tails(count: number): void {
    const rest = { from: 0, entriesMax: 1_024, waitMicros: 0, linearizable: false };
    for (let n = 0; n < count; n++) this.ask({ type: "tail", bytesMax: mebibyte, ...rest });
  }

  read(): void {
    this.answers.push(...this.queue.splice(0).map(decodeResponse));
    this.queued = 0;
    if (!this.refused) return;
    this.refused = false;
    this.server.drained();
  }

  /** Breaks the connection. */
  end(): void {
    this.server.closed();
  }

  get read1MiB(): number {
    return this.answers.filter(({ type }) => type === "entries").length;
  }

  codes(): string[] {
    return this.answers.flatMap((answer) => (answer.type === "fault" ? [answer.code] : []));
  }
}

describe("a client's connection", () => {
  it("gets its round-robin share of about 1 MiB of entries per turn for all clients", () => {
    const served = new Served();
    const [one, two] = [served.connect(), served.connect()];
    one.tails(3);
    two.tails(3);
    const seen: number[][] = [];
    for (let turn = 0; turn < 6; turn++) {
      one.read();
      two.read();
      seen.push([one.read1MiB, two.read1MiB]);
      served.turn();
    }
    expect(seen).to.deep.equal([
      [1, 0],
      [2, 0],
      [2, 1],
      [3, 1],
      [3, 2],
      [3, 3],
    ]);
    served.turn();
    expect(served.later, "nobody waits any more").to.have.length(0);
  });

  it("is closed when its node, new at the handshake, joins a cluster other than the client's", () => {
    const served = new Served();
    const [stranger, member, anyone] = ["old", "new", ""].map((cluster) => served.connect({}, cluster));
    served.cluster = "new";
    const outcome = [stranger, member, anyone].map((client) => {
      client?.ask({ type: "ping" });
      client?.read();
      return [client?.codes(), client?.closed];
    });
    expect(outcome).to.deep.equal([
      [["wrong-cluster"], true],
      [[], false],
      [[], false],
    ]);
  });

  it("repeats its hello before any response once its node has joined a cluster", () => {
    const served = new Served();
    const client = served.connect();
    served.cluster = "ab".repeat(16);
    client.tails(2);
    for (let turn = 0; turn < 4; turn++) served.turn();
    client.read();
    const seen = client.answers.map(({ type, cluster }) => cluster ?? type);
    expect(seen).to.deep.equal(["", served.cluster, "entries", "entries"]);
  });

  it("serves all pipelined requests of a client that reads", () => {
    const served = new Served();
    const client = served.connect();
    client.tails(64);
    for (let turn = 0; turn < 80; turn++) {
      served.turn();
      client.read();
    }
    expect(client.read1MiB).to.equal(64);
    expect(client.closed).to.equal(false);
  });

  it("fetches no more than its buffer holds while the client does not read, and continues when it does", () => {
    for (const hot of [true, false]) {
      const served = new Served();
      served.hot = hot;
      const client = served.connect();
      client.tails(64);
      let fetched = 0;
      for (let turn = 0; turn < 80; turn++) {
        served.turn();
        const reads = served.disk.splice(0);
        expect(reads.length).to.be.at.most(4);
        fetched += reads.length;
        for (const answer of reads) answer();
      }
      if (!hot) expect(fetched).to.be.at.most(8);
      expect(client.queuedBytes()).to.be.at.most(bufferBytes);
      // Requests that do not read entries are answered meanwhile, after the responses already queued.
      client.ask({ type: "ping" });
      for (let turn = 0; turn < 80; turn++) {
        client.read();
        served.turn();
        for (const answer of served.disk.splice(0)) answer();
      }
      expect(client.read1MiB).to.equal(64);
      expect(client.answers.filter(({ type }) => type === "pong")).to.have.length(1);
      expect(client.closed).to.equal(false);
    }
  });

  it("keeps serving reads after more disk reads have failed than may be in flight", () => {
    const served = new Served();
    served.hot = false;
    const client = served.connect();
    client.tails(10);
    for (let n = 0; n < 10; n++) served.disk.shift()?.(new LogError("damaged", "the entry is corrupt"));
    served.hot = true;
    client.tails(1);
    served.turn();
    client.read();
    expect([client.codes().length, client.read1MiB]).to.deep.equal([10, 1]);
  });

  it("counts waiting reads towards its request limit", () => {
    const served = new Served();
    const client = served.connect({ connectionRequestsMax: 8 });
    client.tails(11);
    client.read();
    // One was answered immediately.
    expect(client.codes()).to.deep.equal(["pending-full", "pending-full"]);
  });

  it("is closed, with a report, when the client keeps sending requests and reads nothing", () => {
    const served = new Served();
    const client = served.connect({ connectionAnswerBytesMax: 2 * mebibyte, connectionRequestsMax: 8 });
    client.tails(12);
    for (let turn = 0; turn < 20; turn++) served.turn();
    client.tails(8);
    expect(client.closed, "reads alone").to.equal(false);
    // Each request is rejected, and a rejection is a response too.
    for (let n = 0; n < 20_000; n++) client.tails(1);
    expect(client.closed).to.equal(true);
    served.events.splice(0, served.events.length - 1);
    expect(served.events.map(({ kind }) => kind)).to.deep.equal(["client"]);
    expect(served.events[0]).to.include({ group, name: "reader", change: "unread" });
  });

  it("stays open for a reader whose responses are each larger than the limit on unread ones", () => {
    const served = new Served();
    const client = served.connect({ connectionAnswerBytesMax: 65_536 });
    client.tails(12);
    for (let round = 0; round < 4; round++) {
      for (let turn = 0; turn < 20; turn++) served.turn();
      client.read();
    }
    expect([client.closed, client.read1MiB]).to.deep.equal([false, 12]);
    client.tails(12);
    for (let turn = 0; turn < 20; turn++) served.turn();
    for (let n = 0; n < 20_000 && !client.closed; n++) client.tails(1);
    expect(client.closed, "once it stops reading").to.equal(true);
  });

  it("drops the reads of a disconnected client, and those of a closed log", () => {
    const served = new Served();
    const [gone, here] = [served.connect(), served.connect()];
    gone.tails(3);
    here.tails(2);
    gone.end();
    served.reads.stop();
    for (let turn = 0; turn < 5; turn++) served.turn();
    here.read();
    gone.read();
    expect([gone.read1MiB, here.codes()]).to.deep.equal([1, ["stopping", "stopping"]]);
  });
});
