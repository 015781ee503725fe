import { runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { remotingProtocol } from "../../../../core/broker/protocol/remoting.ts";
import type { EventValue } from "../../../../core/io/events.ts";
import type { Address } from "../../../../core/io/network.ts";
import type { OutboundWire } from "../../../../core/io/wire.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { codeName, groupName, objectsOfRequest, requestName } from "../describe.ts";
import { brokerPort, namePort, servicePort } from "../machines.ts";
import {
  decodeText,
  type Fields,
  type Frame,
  noBytes,
  oneWayFlag,
  readFrame,
  responseFlag,
  writeFrame,
} from "../model/frames.ts";
import { fastClock, type Setup } from "../setup.ts";
import { signedFields } from "./signing.ts";

/** What the clients of a run share. */
export interface Clients {
  readonly world: ServiceWorld;
  readonly setup: Setup;
  /** The commit log offsets of some stored messages, and their unique keys. */
  readonly seen: { readonly commitLogOffset: number; readonly key: string }[];
  acked: number;
  isFinished: boolean;
}

export interface Request {
  readonly code: number;
  /** Fields that are undefined are not sent. */
  readonly fields?: { readonly [name: string]: string | number | undefined };
  readonly body?: Uint8Array;
  readonly isOneWay?: boolean;
  readonly timeout?: Micros;
}

/** @param respond may be called later, or never. */
export type RequestHandler = (
  request: Frame,
  respond: (response: Pick<Frame, "code"> & Partial<Pick<Frame, "fields" | "body">>) => void,
  from: Address,
) => void;

interface Connection {
  readonly wire: OutboundWire;
  isOpen: boolean;
  readonly waiting: Map<number, (response: Frame) => void>;
  readonly unsent: Uint8Array[];
}

/** Stands for a response that did not arrive. */
export const noResponse: Frame = { code: -1, opaque: 0, flag: responseFlag, fields: {}, body: noBytes };
const responseTimeout: Micros = 2 * second;
const retryDelay: Micros = 100 * millisecond;
const leaderPattern = new RegExp(`"${groupName}":\\{"brokerAddrs":\\{0:"([^"]+)"`);
/** The values of a request or response that its event shows. */
const shownFields = [
  "queueOffset",
  "nextBeginOffset",
  "offset",
  "commitOffset",
  "extraInfo",
  "receipts",
  "invisibleTime",
  "brokerAddr",
  "brokerId",
];

function shown(fields: Fields, values: { [name: string]: EventValue }): typeof values {
  for (const name of shownFields) if (fields[name] !== undefined) values[name] = fields[name];
  return values;
}

/** A client process that speaks the remoting protocol. Its tasks share one connection to each server. */
export class BrokerClient {
  readonly clients: Clients;
  readonly host: ClientHost;
  readonly dice: Dice;
  readonly brokers: readonly Address[];
  readonly nameServers: readonly Address[];
  /** Handles the requests of brokers, by code. A request without a handler gets no response. */
  readonly handlers: Map<number, RequestHandler> = new Map();
  private readonly connections = new Map<Address, Connection>();
  private readonly isBinary: boolean;
  private leader: Address | undefined;
  private requestCount = 0;

  constructor(clients: Clients) {
    const { world } = clients;
    const addresses = (kind: string, port: number) =>
      (world.machines[kind] ?? []).map(({ address }) => servicePort(address, port));
    this.clients = clients;
    this.host = world.client();
    this.dice = worldDice(world, this.host.name);
    this.brokers = addresses("broker", brokerPort);
    this.nameServers = addresses("names", namePort);
    this.isBinary = this.dice.oneIn(4);
  }

  /** The time on the brokers' scale, in milliseconds since the Unix epoch. */
  get nowMs(): number {
    const { world, setup } = this.clients;
    return Math.floor(fastClock(this.host.clock, setup.speed, world).wall() / millisecond);
  }

  /** A random span of up to `ms` of simulated time, in the brokers' milliseconds. */
  spanMs(ms: number): number {
    return this.dice.below(ms * this.clients.setup.speed);
  }

  *pause(span: Micros): Task<void> {
    const { clock } = this.host;
    yield* wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
  }

  /** Starts a task beside the caller. */
  fork(task: Task<unknown>): void {
    runTask(task, (error) => {
      if (error !== undefined) throw error;
    });
  }

  /** Runs an operation again and again until the faults end, with pauses of up to `pauseMsMax`. */
  repeat(pauseMsMax: number, operation: () => Task<unknown>): void {
    this.fork(this.loop(pauseMsMax, operation));
  }

  private *loop(pauseMsMax: number, operation: () => Task<unknown>): Task<void> {
    for (;;) {
      yield* this.pause(1 + this.dice.below(pauseMsMax * millisecond));
      if (this.clients.world.isIdle()) continue;
      if (this.clients.isFinished) return;
      yield* operation();
    }
  }

  /** Sends a request to the leader, once. Occasionally it uses an outdated route, or a certificate with fewer rights. */
  *send(request: Request): Task<Frame> {
    if (!this.dice.oneIn(30)) return yield* this.sendToLeader(request);
    if (this.dice.oneIn(2) && request.fields?.["invalid"] === undefined)
      return yield* this.sendToLeader({
        ...request,
        fields: { ...request.fields, role: this.dice.pick(["read", "append", "node"]) },
      });
    return yield* this.call(this.dice.pick(this.brokers), request);
  }

  *sendToLeader(request: Request): Task<Frame> {
    this.leader ??= yield* this.findLeader();
    const { leader } = this;
    const response = leader === undefined ? noResponse : yield* this.call(leader, request);
    if (
      leader === undefined ||
      response.code === 14 ||
      (response === noResponse && request.isOneWay !== true)
    ) {
      this.leader = undefined;
      yield* this.pause(retryDelay);
    }
    return response;
  }

  *findLeader(): Task<Address | undefined> {
    const { body } = yield* this.call(
      this.dice.pick(this.nameServers),
      { code: requests.getClusterInfo },
      false,
    );
    return leaderPattern.exec(decodeText(body))?.[1];
  }

  *call(
    to: Address,
    { code, fields: given = {}, body = noBytes, isOneWay, timeout = responseTimeout }: Request,
    isLogged = true,
  ): Task<Frame> {
    const { clock, events } = this.host;
    const fields: { [name: string]: string } = {};
    for (const [name, value] of Object.entries(given)) if (value !== undefined) fields[name] = String(value);
    const isSigned = this.clients.setup.hasAcl && to.endsWith(`:${brokerPort}`);
    const request = {
      code,
      fields: isSigned ? signedFields(this.dice, { code, fields, body }) : fields,
      body,
      opaque: ++this.requestCount,
      flag: isOneWay === true ? oneWayFlag : 0,
    };
    const about = objectsOfRequest(request);
    const connection = this.write(to, writeFrame(request, this.isBinary && code < 32_768));
    if (isLogged)
      events.emit({ action: `sends ${requestName(code)} for`, about, values: shown(fields, { to }) });
    if (isOneWay === true) return noResponse;
    const response = yield* wait<Frame>((done) => {
      const timer = clock.at(clock.monotonic() + timeout, () => this.drop(to, connection));
      connection.waiting.set(request.opaque, (frame) => {
        timer.cancel();
        done(undefined, frame);
      });
    });
    if (response.code === 0 && isLogged) this.clients.acked += 1;
    if (isLogged && response !== noResponse)
      events.emit({
        action: `gets the response to ${requestName(code)} for`,
        about,
        values: shown(response.fields, { code: codeName(response.code) }),
      });
    return response;
  }

  /** Sends raw bytes as one frame. */
  write(to: Address, frame: Uint8Array): Connection {
    const connection = this.connections.get(to) ?? this.dial(to);
    connection.unsent.push(frame);
    flush(connection);
    return connection;
  }

  /** Closes all connections, as if the process had restarted. */
  disconnect(): void {
    for (const [to, connection] of [...this.connections]) this.drop(to, connection);
  }

  private drop(to: Address, connection: Connection): void {
    if (this.connections.get(to) === connection) this.connections.delete(to);
    connection.wire.close();
    const waiting = [...connection.waiting.values()];
    connection.waiting.clear();
    for (const respond of waiting) respond(noResponse);
  }

  private dial(to: Address): Connection {
    const wire = this.host.wire.connect(to, remotingProtocol, {
      opened: () => {
        connection.isOpen = true;
        flush(connection);
      },
      frame: (bytes) => {
        const frame = readFrame(bytes) ?? noResponse;
        if ((frame.flag & responseFlag) === 0) {
          const respond: Parameters<RequestHandler>[1] = (response) => {
            if (this.connections.get(to) !== connection) return;
            const head = { opaque: frame.opaque, flag: responseFlag, fields: {}, body: noBytes };
            this.write(to, writeFrame({ ...head, ...response }, this.isBinary));
          };
          // Some clients respond to a one-way request.
          if (this.isBinary && frame.flag === oneWayFlag) respond({ code: 0 });
          return this.handlers.get(frame.code)?.(frame, respond, to);
        }
        const respond = connection.waiting.get(frame.opaque);
        connection.waiting.delete(frame.opaque);
        respond?.(frame);
      },
      drained: () => flush(connection),
      closed: () => this.drop(to, connection),
    });
    const connection: Connection = { wire, isOpen: false, waiting: new Map(), unsent: [] };
    this.connections.set(to, connection);
    return connection;
  }
}

function flush({ isOpen, unsent, wire }: Connection): void {
  while (isOpen && unsent[0] !== undefined && wire.send(unsent[0])) unsent.shift();
}
