/** Connects a server to the sockets of the host's process. */
import type * as Net from "node:net";
import type * as Tls from "node:tls";
import type { Guest } from "../../guest.ts";
import type { ReceivedStatement } from "../../net/interceptor.ts";
import { formatValue, StatementLog } from "../statement-log.ts";
import type { Command, Core, Result } from "./library-types.ts";
import { commandText, errorText, plainReply } from "./replies.ts";
import type { RedisServer } from "./server.ts";

const port = 6_379;
const tlsHandshake = 0x16;
/** Redis's default `hz` is 10. */
const tickMs = 100;
/** Clients send these on each connection, which would crowd the report. */
const greeting = /^(HELLO \d|INFO|CLIENT (SETINFO|MAINT_NOTIFICATIONS) .*)$/i;

export class Listener {
  readonly #guest: Guest;
  readonly #core: Core;
  readonly #server: RedisServer;
  readonly #beforeCommands: () => void;
  /** Sockets are used only after the server has returned, so a crash never interrupts a command. */
  readonly #output: (() => void)[] = [];

  constructor(guest: Guest, core: Core, server: RedisServer, beforeCommands: () => void) {
    this.#guest = guest;
    this.#core = core;
    this.#server = server;
    this.#beforeCommands = beforeCommands;
    guest
      .builtin<typeof Net>("net")
      .createServer((socket) => this.#accept(socket))
      .listen(port);
    guest.realm.global.setInterval(() => {
      server.tick();
      this.#flush();
    }, tickMs);
  }

  /** Sends what a query has caused, such as a published message. */
  flushSoon(): void {
    if (this.#guest.alive && this.#output.length > 0) this.#guest.later(0, () => this.#flush());
  }

  #flush(): void {
    if (this.#output.length === 0) return;
    this.#guest.crashPoint();
    for (const act of this.#output.splice(0)) act();
  }

  #accept(socket: Net.Socket): void {
    const log = StatementLog.accepted(this.#guest.host, socket);
    socket.on("error", () => socket.destroy());
    socket.once("data", (first) => {
      socket.pause().unshift(first);
      if (first[0] !== tlsHandshake) this.#serve(socket.resume(), log);
      else
        this.#guest
          .builtin<typeof Tls>("tls")
          .createServer((secure) => this.#serve(secure, log))
          .emit("connection", socket);
    });
  }

  #serve(socket: Net.Socket, log: StatementLog): void {
    const core = this.#core;
    const server = this.#server;
    const send = (result: Result): void => {
      const bytes = core.encodeRedisResult(result, { version: client.session.protocolVersion });
      this.#output.push(() => socket.writable && socket.write(bytes));
    };
    const client = server.connect({
      address: `${socket.remoteAddress?.replace("::ffff:", "")}:${socket.remotePort}`,
      canBlock: true,
      push: send,
      close: () => this.#output.push(() => socket.end()),
    });
    const { host, to, connection } = log;
    const { interceptor } = this.#guest.host;
    const received = (frame: Command): ReceivedStatement => ({
      host,
      to,
      connection,
      text: commandText(frame),
      values: frame.args,
    });
    const holds = (frame: Command, release: () => void): boolean =>
      interceptor?.holdsStatement(received(frame), () => this.#guest.turn(release)) === true;
    const submit = (frame: Command): void => {
      const text = commandText(frame);
      const entry = greeting.test(text) ? undefined : log.begin(text, [], frame.args);
      const done = (result: Result, refused: string | undefined): void => {
        if (refused !== undefined)
          this.#output.push(() => this.#guest.refuse(`the Redis command ${refused}`));
        send(result);
        if (state === "blocked") this.#guest.later(0, () => proceed([]));
        else state = "idle";
        if (entry === undefined) return;
        if (result.value.kind === "error") log.failed(entry, errorText(result.value));
        else log.succeeded(entry, formatValue(plainReply(result.value)));
      };
      state = "running";
      server.submit(client, { ...frame, done, isHeld: this.#wakeUpHold((release) => holds(frame, release)) });
      if (state === "running") state = interceptor === undefined ? "idle" : "blocked";
    };
    /** An interceptor is asked about a command only when it is about to run, which is after one that has blocked. */
    let state: "idle" | "running" | "blocked" = "idle";
    /** Not empty only while the interceptor holds the first one, or the state is `blocked`. */
    const waiting: Command[] = [];
    const submitWaiting = (): void => {
      while (state === "idle" && waiting[0] !== undefined && !holds(waiting[0], release))
        submit(waiting.shift() as Command);
    };
    const release = (): void => proceed(waiting.splice(0, 1));
    const proceed = (released: readonly Command[]): void => {
      this.#beforeCommands();
      state = "idle";
      for (const frame of released) submit(frame);
      submitWaiting();
      this.#flush();
    };
    const decoder = new core.Resp2CommandDecoder();
    for (const event of ["end", "error", "close"])
      socket.on(event, () => {
        waiting.length = 0;
        server.disconnect(client);
      });
    socket.on("data", (bytes: Buffer) => {
      const { frames, error } = decoder.push(bytes);
      this.#beforeCommands();
      for (const frame of frames)
        if (waiting.push(frame) === 1) submitWaiting();
        else interceptor?.waitsBehindHeld(received(frame));
      if (error !== undefined) {
        send(core.RedisResult.error(error.message, "ERR"));
        server.disconnect(client);
      }
      this.#flush();
    });
  }

  /** @returns the `isHeld` of a request. The interceptor is asked once for each time that its key is ready. */
  #wakeUpHold(holds: (release: () => void) => boolean): () => boolean {
    let state: "asks" | "held" | "released" = "asks";
    const release = (): void => {
      state = "released";
      this.#server.tick();
      state = "asks";
      this.#flush();
    };
    return () => {
      if (state === "asks" && holds(release)) state = "held";
      return state === "held";
    };
  }
}
