import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "#harness/free-ports";
import { isInstalled, retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { drive } from "../compare/drive.ts";
import type { Running, System } from "../compare/system.ts";

export const natsUsage = "  --nats-server FILE the NATS server (nats-server on the PATH)";
const install = "run `go install github.com/nats-io/nats-server/v2@v2.15.3`, or use --nats-server FILE";

export interface NatsOptions {
  /** Name or path of the server. */
  readonly program?: string | undefined;
  /** Whether the server syncs every write before acknowledging it, which is not its default. */
  readonly always: boolean;
  /** Appends are distributed over this many streams. */
  readonly streams?: number;
}

/** File-backed NATS JetStream streams, replicated on three servers. */
export function nats({ program = "nats-server", always, streams = 1 }: NatsOptions): System {
  const names = Array.from({ length: streams }, (_, at) => `bench-${at}`);
  return {
    name: always ? "JetStream, synced" : "JetStream as shipped",
    note: always ? "after it is synced (sync_interval: always)" : "before it is synced",
    missing: () => {
      if (!isInstalled(program)) return `${program} is not installed; ${install}`;
      return always ? checkSyncAlways(program) : undefined;
    },
    start: (directory) => start({ program, always, directory, streams: names }),
  };
}

const replyTimeoutMs = 10_000;
/** Time limit for creating all streams. */
const createMsMax = 60_000;
/** The interval of `retry`, at which quorumlog's nodes are polled. */
const probeIntervalMs = 100;

/** Servers before 2.10 do not support the setting. */
export function checkSyncAlways(program: string): string | undefined {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-nats-"));
  try {
    const file = path.join(directory, "try.conf");
    fs.writeFileSync(file, configuration({ port: 4_222, name: "n0", store: directory, always: true }));
    const tried = spawnSync(program, ["-t", "-c", file], { encoding: "utf8" });
    if (tried.status === 0) return undefined;
    const version = spawnSync(program, ["--version"], { encoding: "utf8" }).stdout.trim();
    return `${version} does not support sync_interval: always; ${install}`;
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function configuration(of: {
  readonly port: number;
  readonly name: string;
  readonly store: string;
  readonly always: boolean;
}): string {
  const sync = of.always ? ", sync_interval: always" : "";
  return [
    `listen: "127.0.0.1:${of.port}"`,
    `server_name: ${of.name}`,
    `jetstream { store_dir: ${JSON.stringify(of.store)}${sync} }`,
    "",
  ].join("\n");
}

interface StartOptions {
  readonly program: string;
  readonly always: boolean;
  readonly directory: string;
  /** Stream names. Appends are distributed over them round-robin. */
  readonly streams: readonly string[];
}

/** Starts a cluster of three without waiting. @returns their client ports. */
export async function spawnServers(children: Processes, program: string, always: boolean): Promise<number[]> {
  const { directory } = children;
  const ports = await freePorts(6);
  const routes = ports.slice(3).map((port) => `nats://127.0.0.1:${port}`);
  for (let at = 0; at < 3; at++) {
    const file = path.join(directory, `n${at}.conf`);
    const store = path.join(directory, `s${at}`);
    const own = configuration({ port: ports[at] ?? 0, name: `n${at}`, store, always });
    const listen = `listen: "127.0.0.1:${ports[3 + at]}"`;
    fs.writeFileSync(file, `${own}cluster { name: bench, ${listen}, routes: ${JSON.stringify(routes)} }\n`);
    children.spawn("server", [program, "-c", file]);
  }
  return ports.slice(0, 3);
}

/** Starts a cluster of three, and waits for its metadata leader. @returns the connection to a server, by its index. */
export async function connectCluster(
  processes: Processes,
  { program = "nats-server", always }: NatsOptions,
): Promise<(server: number) => NatsClient> {
  const clients: NatsClient[] = [];
  processes.onStop(() => clients.map((client) => client.close()));
  for (const port of await spawnServers(processes, program, always))
    clients.push(await retry("nats-server", () => NatsClient.connect(port)));
  const clientOf = (server: number): NatsClient => {
    const client = clients[server];
    if (client === undefined) throw new Error(`JetStream named an unknown server, ${server}`);
    return client;
  };
  await waitForJetStream(clientOf(0));
  return clientOf;
}

async function start({ program, always, directory, streams }: StartOptions): Promise<Running> {
  const children = new Processes(directory);
  const begun = performance.now();
  const ports = await spawnServers(children, program, always);
  let client: NatsClient | undefined;
  const stop = (): Promise<void> => {
    client?.close();
    return children.stop();
  };
  try {
    const first = await retry("nats-server", () => NatsClient.connect(ports[0] ?? 0));
    client = first;
    await waitForJetStream(first);
    const leaders: number[] = [];
    const until = performance.now() + createMsMax;
    // Create streams in small batches: three servers on one machine time out if they elect a hundred leaders
    // at once.
    for (let at = 0; at < streams.length; at += 5) {
      if (performance.now() > until)
        throw new Error(`only ${at} streams were created in ${createMsMax / 1_000} s`);
      leaders.push(
        ...(await Promise.all(streams.slice(at, at + 5).map((name) => createStream(first, name)))),
      );
    }
    const [leader = 0] = leaders;
    first.close();
    // Connect to the stream's leader. Any other server would have to forward the requests.
    const own = await NatsClient.connect(ports[leader] ?? 0);
    client = own;
    const append = async (payload: Uint8Array, worker: number): Promise<void> =>
      throwOnError(await own.request(streams[worker % streams.length] ?? "", payload));
    await Promise.all(streams.map((_, at) => retry("JetStream", () => append(Buffer.from("first"), at))));
    const readyMs = performance.now() - begun;
    const { pids } = children;
    const leaderFirst = [pids[leader] ?? 0, ...pids.filter((_, at) => at !== leader)];
    return {
      version: own.serverVersion,
      readyMs,
      drive: (load, seconds) => drive({ pids: leaderFirst, send: append }, load, seconds),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/**
 * Waits until the servers have elected their metadata leader. Earlier requests may get no response, so the probes
 * overlap; otherwise a request's timeout would count as time to ready.
 */
export async function waitForJetStream(client: NatsClient): Promise<void> {
  const until = performance.now() + createMsMax;
  const probes: Promise<boolean>[] = [];
  do {
    if (performance.now() > until) throw new Error(`JetStream has no leader after ${createMsMax / 1_000} s`);
    const probe = client.request("$JS.API.STREAM.NAMES", Buffer.alloc(0)).then(throwOnError);
    probes.push(
      new Promise((resolve) =>
        probe.then(
          () => resolve(true),
          () => undefined,
        ),
      ),
    );
  } while (!(await Promise.race([...probes, sleep(probeIntervalMs, false)])));
}

/** @returns the index of the stream's leader. */
export async function createStream(
  client: NatsClient,
  name: string,
  retention: "limits" | "workqueue" = "limits",
): Promise<number> {
  const stream = {
    name,
    subjects: [name],
    num_replicas: 3,
    storage: "file",
    retention,
  };
  await retry("JetStream", async () =>
    throwOnError(await client.request(`$JS.API.STREAM.CREATE.${name}`, Buffer.from(JSON.stringify(stream)))),
  );
  return retry("JetStream", async () => {
    const answer = await client.request(`$JS.API.STREAM.INFO.${name}`, Buffer.alloc(0));
    const info = JSON.parse(answer) as { cluster?: { leader?: string } };
    const at = Number(info.cluster?.leader?.slice(1));
    if (!Number.isInteger(at)) throw new Error("the stream has no leader");
    return at;
  });
}

export function throwOnError(answer: string): void {
  // A status such as "503 No Responders" arrives as a header instead of JSON.
  if (!answer.startsWith("{") || answer.includes('"error"')) throw new Error(answer.trim());
}

const lineEnd = Buffer.from("\r\n");

type Subscriber = (payload: Buffer, replyTo: string | undefined) => void;

/** The subset of the NATS client protocol that requests and pull consumers need. */
export class NatsClient {
  serverVersion = "unknown";
  private readonly socket: net.Socket;
  /** Of this connection alone, or it would receive the responses to the others. */
  private readonly inbox = `inbox${randomUUID().slice(0, 8)}`;
  private readonly waiting = new Map<string, (answer: string) => void>();
  /** By subscription id. Id 1 is the inbox of the requests. */
  private readonly subscribers = new Map<string, Subscriber>();
  private subscriptions = 1;
  private received: Buffer = Buffer.alloc(0);
  private requests = 0;
  private outgoing: Uint8Array[] = [];

  private constructor(socket: net.Socket) {
    this.socket = socket;
    socket.setNoDelay(true);
    socket.on("data", (bytes: Buffer) => this.take(bytes));
    socket.on("error", (error) => process.stderr.write(`nats: ${error.message}\n`));
    socket.write(
      `CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}\r\nSUB ${this.inbox}.* 1\r\n`,
    );
  }

  static connect(port: number): Promise<NatsClient> {
    return new Promise((resolve, reject) => {
      const socket = net.connect(port, "127.0.0.1", () => resolve(new NatsClient(socket)));
      socket.once("error", reject);
    });
  }

  /** Requests that are in flight fail at once, so that their timers do not delay the exit. */
  close(): void {
    this.socket.destroy();
    for (const respond of this.waiting.values()) respond("the client was closed");
    this.waiting.clear();
  }

  request(subject: string, payload: Uint8Array, timeoutMs: number = replyTimeoutMs): Promise<string> {
    this.requests += 1;
    const inbox = `${this.inbox}.${this.requests}`;
    return new Promise((resolve, reject) => {
      const late = setTimeout(() => {
        this.waiting.delete(inbox);
        reject(new Error("no response"));
      }, timeoutMs);
      this.waiting.set(inbox, (answer) => {
        clearTimeout(late);
        resolve(answer);
      });
      this.publish(subject, inbox, payload);
    });
  }

  publish(subject: string, replyTo: string, payload: Uint8Array): void {
    if (this.outgoing.length === 0) setImmediate(() => this.flush());
    this.outgoing.push(Buffer.from(`PUB ${subject} ${replyTo} ${payload.length}\r\n`), payload, lineEnd);
  }

  /** @returns a function that unsubscribes. */
  subscribe(subject: string, subscriber: Subscriber): () => void {
    const id = `${++this.subscriptions}`;
    this.subscribers.set(id, subscriber);
    this.socket.write(`SUB ${subject} ${id}\r\n`);
    return () => {
      if (this.subscribers.delete(id)) this.socket.write(`UNSUB ${id}\r\n`);
    };
  }

  private flush(): void {
    this.socket.write(Buffer.concat(this.outgoing));
    this.outgoing = [];
  }

  private take(chunk: Buffer): void {
    const bytes = this.received.length === 0 ? chunk : Buffer.concat([this.received, chunk]);
    let at = 0;
    for (let end = bytes.indexOf(lineEnd); end >= 0; end = bytes.indexOf(lineEnd, at)) {
      const words = bytes.toString("latin1", at, end).split(" ");
      let next = end + 2;
      if (words[0] === "INFO") this.serverVersion = JSON.parse(words.slice(1).join(" ")).version;
      if (words[0] === "PING") this.socket.write("PONG\r\n");
      if (words[0] === "MSG" || words[0] === "HMSG") {
        const length = Number(words.at(-1));
        if (bytes.length < next + length + 2) break;
        this.deliver(words, bytes.subarray(next, next + length));
        next += length + 2;
      }
      at = next;
    }
    this.received = bytes.subarray(at);
  }

  /** @param words `MSG subject id [replyTo] size`, or `HMSG subject id [replyTo] headerSize size`. */
  private deliver(words: readonly string[], payload: Buffer): void {
    const [kind, subject = "", id = "", replyTo] = words;
    if (id === "1") {
      this.waiting.get(subject)?.(payload.toString());
      this.waiting.delete(subject);
    } else {
      const hasReplyTo = words.length === (kind === "MSG" ? 5 : 6) && replyTo !== "";
      this.subscribers.get(id)?.(payload, hasReplyTo ? replyTo : undefined);
    }
  }
}
