import { type Micros, second } from "../../../../core/base/units.ts";
import type { OutboundWire, WireNetwork } from "../../../../core/io/wire.ts";
import { aboutGroup, groupName } from "../describe.ts";
import { difference } from "../model/difference.ts";
import { parse, readFrame } from "../model/frames.ts";
import type { RegistrationBody } from "../model/name-server.ts";
import type { MonitorContext } from "./context.ts";

export const clusterName = "simulated";

/** A broker's connection to one name server. */
interface Session {
  state: "connecting" | "open" | "closed";
  /** When the state changed, or the last registration was sent. */
  since: Micros;
  isAnswered: boolean;
  /** The last registration. */
  sent?: { readonly topics: object };
  overdueTicks: number;
}

/** Checks what a broker sends to its name servers, and when. */
export class RegistrationModel {
  private readonly context: MonitorContext;
  private readonly identity: () => {
    readonly id: number;
    readonly term: number;
    readonly keepsRoute: boolean;
  };
  private readonly sessions = new Map<string, Session>();

  constructor(context: MonitorContext, identity: RegistrationModel["identity"]) {
    this.context = context;
    this.identity = identity;
  }

  private expected(): object {
    const { id, term } = this.identity();
    const topics = [...this.context.state().topics.values()].map(
      ({ name, readQueues, writeQueues, permission }) => [
        name,
        {
          topicName: name,
          readQueueNums: readQueues,
          writeQueueNums: writeQueues,
          perm: permission,
          topicSysFlag: 0,
        },
      ],
    );
    return {
      name: groupName,
      cluster: clusterName,
      address: this.context.address,
      id,
      term,
      topics: Object.fromEntries(topics),
    };
  }

  private sent(session: Session, bytes: Uint8Array): void {
    const frame = readFrame(bytes);
    if (frame === undefined)
      return this.context.fail("broker-registration", [aboutGroup], "a registration is malformed");
    const { brokerName: name, clusterName: cluster, brokerAddr: address, brokerId } = frame.fields;
    const { topicConfigTable: topics, dataVersion } = parse<RegistrationBody>(
      frame.body,
    ).topicConfigSerializeWrapper;
    for (const topic of Object.values(topics)) Object.assign(topic, { quorumlogPeers: undefined });
    const sent = { name, cluster, address, id: Number(brokerId), term: dataVersion?.stateVersion, topics };
    Object.assign(session, { sent, since: this.context.monotonic(), isAnswered: false, overdueTicks: 0 });
    const problem = difference("registration", sent, this.expected());
    if (problem !== undefined) this.context.fail("broker-registration", [aboutGroup], problem);
  }

  wrap(wires: WireNetwork): WireNetwork {
    return {
      listen: (options, accept, done) => wires.listen(options, accept, done),
      connect: (address, protocol, events) => {
        const session: Session = { state: "connecting", since: 0, isAnswered: true, overdueTicks: 0 };
        const enter = (state: Session["state"]) =>
          Object.assign(session, { state, since: this.context.monotonic() });
        this.sessions.set(address, session);
        const wire = wires.connect(address, protocol, {
          opened: () => {
            enter("open");
            events.opened();
          },
          frame: (frame) => {
            session.isAnswered = true;
            events.frame(frame);
          },
          drained: () => events.drained(),
          closed: (reason) => {
            enter("closed");
            events.closed(reason);
          },
        });
        const tapped: OutboundWire = {
          remote: wire.remote,
          get queuedBytes() {
            return wire.queuedBytes;
          },
          send: (bytes) => {
            this.sent(session, bytes);
            return wire.send(bytes);
          },
          close: () => {
            enter("closed");
            wire.close();
          },
          end: () => wire.end(),
          sendWord: (word) => wire.sendWord(word),
          pause: () => wire.pause(),
          resume: () => wire.resume(),
          report: (error) => wire.report(error),
          refusal: (needs) => wire.refusal(needs),
        };
        return tapped;
      },
    };
  }

  private overdue({ state, since, isAnswered, sent }: Session): string | undefined {
    const elapsed = this.context.monotonic() - since;
    if (state === "connecting") return undefined;
    if (state === "closed") return elapsed > second ? "the broker does not reconnect" : undefined;
    if (!isAnswered && elapsed > 2 * second)
      return "the broker keeps a connection on which it gets no response";
    if (this.identity().keepsRoute) return undefined;
    if (elapsed > 3 * second) return "the registration is not repeated";
    // Changes of topics wait for the response.
    const expected = { ...this.expected(), ...(!isAnswered && { topics: sent?.topics }) };
    return difference("the last registration", sent, expected);
  }

  tick(): void {
    for (const [address, session] of this.sessions) {
      const problem = this.overdue(session);
      session.overdueTicks = problem === undefined ? 0 : session.overdueTicks + 1;
      if (session.overdueTicks > 2)
        this.context.fail("broker-registration", [aboutGroup], `at ${address}, ${problem}`);
    }
  }
}
