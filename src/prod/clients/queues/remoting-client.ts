import { millisecond } from "../../../core/base/units.ts";
import { type AccessKeys, signedFields } from "../../../core/broker/access/signatures.ts";
import { RemotingLinks } from "../../../core/broker/client/remoting-links.ts";
import { askForRoutes, type TopicRoute } from "../../../core/broker/client/topic-route.ts";
import { type Fields, noBody, type RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { promised, promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { WireTcp, type WireTls } from "../../platform/wire/wire-tcp.ts";
import { hmac } from "./hmac.ts";

const responseMsMax = 5_000;

/** A client of brokers and name servers, on real sockets and with promises. */
export class RemotingClient {
  readonly turns: Turns = new Turns();
  readonly clock: SystemClock = new SystemClock(this.turns);
  /** Call `turns.enter` before you use them outside their callbacks. */
  readonly links: RemotingLinks;

  /**
   * @param tls for servers that use TLS. @param keys sign every request.
   * @param distrusted receives why a server has failed authentication.
   */
  constructor(tls?: WireTls, keys?: AccessKeys, distrusted?: (why: string) => void) {
    this.links = new RemotingLinks({
      clock: this.clock,
      wires: new WireTcp({ turns: this.turns, tls, distrusted }),
      sign: keys && ((request) => signedFields(hmac, keys, request)),
    });
  }

  /**
   * @param msMax as the `timeout` of a `RemotingRequest`.
   * @throws LogError unavailable if the server does not respond. Its `retry` is `unknown` once the request
   * has been sent.
   */
  send(
    address: string,
    code: number,
    fields: Fields = {},
    body: Uint8Array = noBody,
    msMax: number = responseMsMax,
  ): Promise<RemotingCommand> {
    this.turns.enter();
    const timeout = Math.ceil(msMax * millisecond);
    return promised((done) => void this.links.send(address, { code, fields, body, timeout }, done));
  }

  /** As `askForRoutes`. */
  routes(nameServer: string, topic: string, msMax = 1_000): Promise<readonly TopicRoute[]> {
    this.turns.enter();
    return promisedTask(askForRoutes(this.links, nameServer, topic, msMax * millisecond));
  }

  /** Rejects all pending requests. */
  async close(): Promise<void> {
    this.turns.enter();
    this.links.close();
  }
}
