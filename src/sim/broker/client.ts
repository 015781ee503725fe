import { LogError } from "../../core/base/errors.ts";
import type { Done, Task } from "../../core/base/task.ts";
import { wait } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond, second } from "../../core/base/units.ts";
import { requests, responseCodes } from "../../core/broker/codes.ts";
import type { Fields, RemotingCommand } from "../../core/broker/remoting.ts";
import { decodeCommand, encodeCommand, noBody, remotingProtocol } from "../../core/broker/remoting.ts";
import { isOutcomeUnknown } from "../../core/broker/remoting-server.ts";
import type { Address } from "../../core/io/network.ts";
import type { OutboundWire } from "../../core/io/wire.ts";
import type { ClientHost, MachineAddress } from "../scenario.ts";
import { namePort, servicePort } from "./machines.ts";

const responseTimeout: Micros = 3 * second;
const retryAfter: Micros = 100 * millisecond;

interface Link {
  readonly wire: OutboundWire;
  isOpen: boolean;
  readonly waiting: Map<number, Done<RemotingCommand>>;
  readonly unsent: Uint8Array[];
}

/** A client of brokers that speaks the remoting protocol. */
export class BrokerClient {
  readonly host: ClientHost;
  private readonly names: readonly Address[];
  private readonly links = new Map<Address, Link>();
  private leader: Address | undefined;
  private requestCount = 0;

  constructor(host: ClientHost, names: readonly MachineAddress[]) {
    this.host = host;
    this.names = names.map(({ address }) => servicePort(address, namePort));
  }

  *pause(span: Micros = retryAfter): Task<void> {
    const { clock } = this.host;
    yield* wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
  }

  /**
   * Sends a request to the leader, once. @throws LogError if there is no leader, no definite response in
   * time, or (`not-leader`) the broker refuses to serve.
   */
  *send(code: number, fields: Fields, body: Uint8Array = noBody): Task<RemotingCommand> {
    this.leader ??= yield* this.findLeader();
    const { leader } = this;
    try {
      const response = yield* wait<RemotingCommand>((done) =>
        this.call(leader, { code, fields, body }, done),
      );
      if (isOutcomeUnknown(response)) throw new LogError("outcome-unknown", response.remark ?? "");
      if (response.code !== responseCodes.notServing) return response;
      throw new LogError("not-leader", response.remark ?? "the broker is not the leader");
    } catch (error) {
      this.leader = undefined;
      throw error;
    }
  }

  /** Retries with each new leader until one responds. */
  *sendWithRetries(code: number, fields: Fields): Task<RemotingCommand> {
    for (;;) {
      try {
        return yield* this.send(code, fields);
      } catch (error) {
        if (!(error instanceof LogError)) throw error;
        yield* this.pause();
      }
    }
  }

  /** Asks the name server for the leader. */
  *findLeader(): Task<Address> {
    const [name = ""] = this.names;
    const request = { code: requests.getClusterInfo, fields: {}, body: noBody };
    const { body } = yield* wait<RemotingCommand>((done) => this.call(name, request, done));
    const leader = /\{0:"([^"]+)"/.exec(new TextDecoder().decode(body))?.[1];
    if (leader === undefined) throw new LogError("unavailable", "no broker is the leader");
    return leader;
  }

  private call(
    to: Address,
    request: { readonly code: number; readonly fields: Fields; readonly body: Uint8Array },
    done: Done<RemotingCommand>,
  ): void {
    const { clock } = this.host;
    const link = this.links.get(to) ?? this.dial(to);
    this.requestCount += 1;
    const opaque = this.requestCount;
    const timer = clock.at(clock.monotonic() + responseTimeout, () => {
      link.waiting.delete(opaque);
      // The peer may have crashed without closing the connection.
      if (this.links.get(to) === link) this.links.delete(to);
      done(new LogError("timeout", `${to} did not respond`), undefined as never);
    });
    link.waiting.set(opaque, (error, response) => {
      timer.cancel();
      done(error, response);
    });
    const frame = encodeCommand({ ...request, opaque, isResponse: false, isOneWay: false });
    if (link.isOpen) link.wire.send(frame);
    else link.unsent.push(frame);
  }

  private dial(to: Address): Link {
    const wire = this.host.wire.connect(to, remotingProtocol, {
      opened: () => {
        link.isOpen = true;
        for (const frame of link.unsent.splice(0)) wire.send(frame);
      },
      frame: (frame) => {
        const response = decodeCommand(frame);
        const onResponse = link.waiting.get(response.opaque);
        link.waiting.delete(response.opaque);
        onResponse?.(undefined, response);
      },
      drained: () => undefined,
      closed: (reason) => {
        if (this.links.get(to) === link) this.links.delete(to);
        const error = new LogError("unavailable", `${to} is unreachable: ${reason}`);
        for (const tell of [...link.waiting.values()]) tell(error, undefined as never);
      },
    });
    const link: Link = { wire, isOpen: false, waiting: new Map(), unsent: [] };
    this.links.set(to, link);
    return link;
  }
}
