import { PlainClient, type Reply, type ReplyCallback } from "#bench/metadata/plain-client";
import type { ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { errors, operations } from "#core/metadata/codes";
import { authPacket, type ConnectResponse, createRequest, pathVersion } from "#core/metadata/records";
import { eventText, type Names, replyText } from "./answers.ts";
import type { Place, Request } from "./requests.ts";

export type Action =
  | { readonly kind: "ask"; readonly request: Request }
  /** The connection breaks, or a second one takes the session over. The client then sets its watches again. */
  | { readonly kind: "break" | "take over"; readonly request: Request }
  | { readonly kind: "close" };

/** What one client does before another one does something. Its requests leave without waiting for answers. */
export interface Turn {
  readonly client: number;
  readonly actions: readonly Action[];
}

const timeOut = 40_000;
/** In 3.8.0 an answer to auth may overtake others, and what comes right behind a setACL may still meet the list before it. */
const sentAlone: readonly string[] = ["auth", "setACL"];
const answerMsMax = 60_000;

async function within<T>(what: string, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what}: nothing for ${answerMsMax} ms`)), answerMsMax);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

/** One client of a sequence, with all that it was told. */
class Player {
  readonly told: string[] = [];
  private readonly port: number;
  private readonly names: Names;
  private readonly at: Place["at"];
  private readonly opened: (id: bigint) => void;
  private client: PlainClient | undefined;
  private session: ConnectResponse | undefined;
  private restore: Request | undefined;
  private zxid = 0n;
  private seen = 0n;
  private underWay: Promise<void>[] = [];

  constructor(port: number, names: Names, at: Place["at"], opened: (id: bigint) => void) {
    this.port = port;
    this.names = names;
    this.at = at;
    this.opened = opened;
  }

  private async connect(): Promise<PlainClient> {
    this.seen = this.zxid;
    const { client, session } = await within(
      "a session",
      PlainClient.connect({
        port: this.port,
        timeOut,
        session: this.session,
        onEvent: (event) => this.told.push(eventText(event, this.names)),
      }),
    );
    if (this.session === undefined) this.opened(session.sessionId);
    else
      this.told.push(
        session.sessionId === this.session.sessionId ? "has its session again" : "has no session",
      );
    this.session = session;
    this.client = client;
    void client.ended.then(() => {
      if (this.client === client) this.client = undefined;
    });
    const { restore } = this;
    this.restore = undefined;
    if (restore !== undefined) this.ask(client, restore);
    return client;
  }

  async act(action: Action): Promise<void> {
    const client = this.client ?? (await this.connect());
    const isAlone = action.kind !== "ask" || sentAlone.includes(action.request.operation);
    if (isAlone) await this.settled();
    if (action.kind === "ask") this.ask(client, action.request);
    else if (action.kind === "close") return await this.close();
    else {
      this.restore = action.request;
      if (action.kind === "break") await within("the end of a connection", client.disconnect());
      else {
        await this.connect();
        await within("the end of the connection before it", client.ended);
      }
    }
    if (isAlone) await this.settled();
  }

  private ask(client: PlainClient, { operation, text, put }: Request): void {
    const place = { at: this.at, seen: this.seen };
    const answered = (reply: Reply | undefined): void => {
      if (reply !== undefined && reply.zxid > this.zxid) this.zxid = reply.zxid;
      this.told.push(`${text} -> ${replyText(operation, reply, this.names)}`);
    };
    const sent = sending(client, operations[operation], (w) => put(w, place), answered);
    // The server closes the connection behind this answer.
    const over = sent.then((reply) => (reply?.err === errors.authFailed ? client.ended : undefined));
    this.underWay.push(within(text, over));
  }

  async settled(): Promise<void> {
    await Promise.all(this.underWay.splice(0));
  }

  /** Waits for the events that are on their way. */
  async takeEvents(): Promise<void> {
    if (this.client !== undefined)
      await within(
        "a ping",
        sending(this.client, operations.ping, () => undefined),
      );
  }

  /** A session's ephemeral nodes end in no order that means anything, and so do the events of them come. */
  sortFrom(at: number): void {
    this.told.push(...this.told.splice(at).sort());
  }

  async close(): Promise<void> {
    if (this.client === undefined && this.session === undefined) return;
    const client = this.client ?? (await this.connect());
    await this.settled();
    const from = this.told.length;
    const reply = await within(
      "closeSession",
      sending(client, operations.closeSession, () => undefined),
    );
    this.sortFrom(from);
    this.told.push(`closeSession -> ${replyText("closeSession", reply, this.names)}`);
    await within("the end of a closed session", client.ended);
    this.client = undefined;
    this.session = undefined;
  }
}

function sending(
  client: PlainClient,
  type: number,
  put: (w: ByteWriter) => void,
  answered: ReplyCallback = () => undefined,
): Promise<Reply | undefined> {
  return new Promise((resolve) => {
    client.request(type, put, (reply) => {
      answered(reply);
      resolve(reply);
    });
  });
}

export interface Played {
  /** What each client was told, in its order. */
  readonly told: readonly (readonly string[])[];
  /** How far the server's zxid went. */
  readonly transactions: bigint;
}

/** A server on which sequences are played, each below a znode of its own that is removed afterwards. */
export class Stage {
  private readonly port: number;
  private readonly keeper: PlainClient;
  private count = 0;

  private constructor(port: number, keeper: PlainClient) {
    this.port = port;
    this.keeper = keeper;
  }

  /** @param user who may do everything there, as `name:password`. */
  static async open(port: number, user: string): Promise<Stage> {
    const { client } = await PlainClient.connect({ port, timeOut });
    const auth = new TextEncoder().encode(user);
    await sending(client, operations.auth, (w) => authPacket.put(w, { type: 0, scheme: "digest", auth }));
    const alive = setInterval(() => void sending(client, operations.ping, () => undefined), timeOut / 4);
    void client.ended.then(() => clearInterval(alive));
    return new Stage(port, client);
  }

  async close(): Promise<void> {
    await sending(this.keeper, operations.closeSession, () => undefined);
    await this.keeper.ended;
  }

  async play(turns: readonly Turn[]): Promise<Played> {
    this.count += 1;
    const place = `/d${this.count}`;
    const root = `${place}/d`;
    const made = [place, root];
    const [first] = await Promise.all(
      made.map((path) =>
        sending(this.keeper, operations.create, (w) =>
          createRequest.put(w, { path, data: null, acl: openAcl, flags: 0 }),
        ),
      ),
    );
    if (first?.err !== errors.ok) throw new Error(`${place} cannot be made: ${first?.err}`);
    const sessions: bigint[] = [];
    const at = (path: string | null): string | null => path?.replace(/^~/, root) ?? null;
    const names: Names = {
      path: (path) => {
        if (path?.startsWith("/") === true && !made.includes(path)) made.push(path);
        return path === null
          ? "null"
          : JSON.stringify(path.startsWith(root) ? `~${path.slice(root.length)}` : path);
      },
      zxid: (zxid) => (zxid <= 0n ? String(zxid) : `z${zxid - first.zxid}`),
      session: (id) => `session ${sessions.indexOf(id) + 1}`,
    };
    const players = [0, 1, 2].map(() => new Player(this.port, names, at, (id) => void sessions.push(id)));
    for (const { client, actions } of turns) {
      const player = players[client] as Player;
      const others = players.filter((other) => other !== player);
      const eventsOfOthers = (): Promise<unknown> => Promise.all(others.map((other) => other.takeEvents()));
      for (const action of actions) {
        if (action.kind !== "close") {
          await player.act(action);
          continue;
        }
        await eventsOfOthers();
        const before = others.map(({ told: reported }) => reported.length);
        await player.act(action);
        await eventsOfOthers();
        for (const [which, other] of others.entries()) other.sortFrom(before[which] ?? 0);
      }
      await player.settled();
    }
    await Promise.all(players.map((player) => player.takeEvents()));
    const played = players.map(({ told: reported }) => [...reported]);
    await Promise.all(players.map((player) => player.close()));
    return { told: played, transactions: await this.clear(made, first.zxid) };
  }

  /** Containers that stayed would be removed by the servers some time, in the middle of another sequence. */
  private async clear(made: readonly string[], from: bigint): Promise<bigint> {
    const end = await sending(this.keeper, operations.ping, () => undefined);
    const deepestFirst = made.toSorted((a, b) => b.split("/").length - a.split("/").length);
    const gone = deepestFirst.map((path) =>
      sending(this.keeper, operations.delete, (w) => pathVersion.put(w, { path, version: -1 })),
    );
    await Promise.all(gone);
    return (end?.zxid ?? 0n) - from;
  }
}
