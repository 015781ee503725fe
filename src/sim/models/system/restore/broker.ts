import { groupId } from "../../../../core/base/brand.ts";
import type { Task } from "../../../../core/base/task.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { BrokerService } from "../../../../core/broker/service.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { groupName } from "../../broker/describe.ts";
import { brokerPort, servicePort } from "../../broker/machines.ts";
import { decodeText, type Frame } from "../../broker/model/frames.ts";
import { readMessages } from "../../broker/model/messages.ts";
import { drawSetup } from "../../broker/setup.ts";
import { BrokerClient, type Clients, type Request } from "../../broker/workload/client.ts";
import { coreNode } from "../../log/core-node.ts";
import { RestoredGroup } from "./restored-group.ts";
import { type RestoredService, Written } from "./written.ts";

const group = groupId(groupName);
const invisibleMs = 400;
/** The second topic is created late, so some backups lack it. */
const topics = ["early", "late"] as const;

const textsOf = ({ code, body }: Frame): readonly string[] =>
  code === responseCodes.success ? readMessages(body).map((message) => decodeText(message.body)) : [];
const ask = (client: BrokerClient, request: Request): Task<Frame> =>
  client.call(client.brokers[0] ?? "", request);

/** A broker with a producer, and consumers that keep offsets and receipts. */
export class RestoredBroker implements RestoredService {
  readonly group: RestoredGroup;
  private readonly clients: Clients;
  private readonly written: readonly (readonly [string, Written])[];

  constructor(world: ServiceWorld) {
    const setup = { ...drawSetup(worldDice(world, "setup"), 1), hasAcl: false };
    this.clients = { world, setup, seen: [], acked: 0, isFinished: false };
    this.group = new RestoredGroup(world, {
      service: "broker",
      group,
      createServer: (spec, ports) => {
        const service = new BrokerService({
          self: spec.node,
          cluster: "cluster",
          name: groupName,
          address: servicePort(spec.address, brokerPort),
          nameServices: [],
          group: () => node.groups.get(group),
          clock: ports.clock,
          wires: ports.wire,
          members: () => node.channels.of(group),
          delayMsMax: setup.delayMsMax,
          warn: () => undefined,
          connectionsMax: 100,
          about: () => ({}),
        });
        const node = coreNode(spec, ports, () => service.state);
        return {
          group: () => node.groups.get(group),
          start: (done) => node.start((error) => (error === undefined ? service.start(done) : done(error))),
          stop: (done) => {
            service.stop();
            node.stop(done);
          },
        };
      },
    });
    this.written = topics.map((topic) => [topic, new Written(this.group)]);
  }

  get acked(): number {
    return this.clients.acked;
  }

  start(isOver: () => boolean): void {
    const run = (work: (client: BrokerClient) => Task<void>): void => {
      const client = new BrokerClient(this.clients);
      client.fork(work(client));
    };
    for (const [topic, written] of this.written) {
      run((client) => this.produce(client, topic, written, isOver));
      run((client) => pull(client, { consumerGroup: "running", topic }, written));
      run((client) => pull(client, { consumerGroup: "restarting", topic }, written));
      run((client) => pop(client, topic, written));
    }
  }

  private *produce(client: BrokerClient, topic: string, written: Written, isOver: () => boolean): Task<void> {
    if (topic === "late") yield* client.pause(client.dice.below(5 * second));
    const fields = { a: "producer", b: topic, c: "TBW102", d: 1, e: 0, f: 0, g: 0, h: 0, i: "" };
    for (let n = 0; !written.isComplete; n++) {
      yield* client.pause(client.dice.below(200 * millisecond));
      const [text, isLast, { generation }] = [`${topic} message ${n}`, isOver(), this.group];
      const { code } = yield* ask(client, { code: requests.sendMessageV2, fields, body: utf8(text) });
      if (code !== responseCodes.success) continue;
      written.acknowledged(text, generation);
      written.isComplete = isLast;
    }
  }

  waitingFor(): string | undefined {
    return this.written.map(([, written]) => written.waitingFor()).find(Boolean);
  }

  checkEnd(): void {
    for (const [, written] of this.written) written.check();
  }
}

/** Sometimes long enough for the queue to grow past an old position. */
function rest(client: BrokerClient, written: Written): Task<void> {
  return client.pause(
    client.dice.below(!written.isComplete && client.dice.oneIn(15) ? 4 * second : 150 * millisecond),
  );
}

/** Commits its position like Apache's client. The group `restarting` often resumes from the committed one. */
function* pull(
  client: BrokerClient,
  { consumerGroup, topic }: { readonly consumerGroup: string; readonly topic: string },
  written: Written,
): Task<void> {
  const name = `the ${consumerGroup} consumer of ${topic}`;
  const received = written.addReader(name);
  const queue = { consumerGroup, topic, queueId: 0 };
  for (let position = "0"; ;) {
    yield* rest(client, written);
    const { isComplete } = written;
    if (client.dice.oneIn(2))
      yield* ask(client, {
        code: requests.updateConsumerOffset,
        fields: { ...queue, commitOffset: position },
      });
    if (consumerGroup === "restarting" && client.dice.oneIn(3))
      position =
        (yield* ask(client, { code: requests.queryConsumerOffset, fields: queue })).fields["offset"] ??
        position;
    const fields = { ...queue, queueOffset: position, maxMsgNums: 32, sysFlag: 4, subscription: "*" };
    const response = yield* ask(client, { code: requests.pullMessage, fields });
    for (const text of textsOf(response)) received.add(text);
    position = response.fields["nextBeginOffset"] ?? position;
    if (isComplete && response.code === responseCodes.pullNotFound) return written.caughtUp(name);
  }
}

/** Fails some first deliveries, and repeats old acknowledgements, as a client does that has lost their responses. */
function* pop(client: BrokerClient, topic: string, written: Written): Task<void> {
  const name = `the pop consumer of ${topic}`;
  const processed = written.addReader(name);
  const subscription = { consumerGroup: "popping", topic };
  const acknowledge = (extraInfo: string): Task<Frame> =>
    ask(client, { code: requests.ackMessage, fields: { ...subscription, extraInfo } });
  const receipts: string[] = [];
  for (let emptyPops = 0; emptyPops < 2;) {
    yield* client.pause(emptyPops > 0 ? 2 * invisibleMs * millisecond : client.dice.below(200 * millisecond));
    const { isComplete } = written;
    const fields = { ...subscription, maxMsgNums: 8, invisibleTime: invisibleMs };
    const response = yield* ask(client, { code: requests.popMessage, fields });
    emptyPops = isComplete && response.code === responseCodes.pullNotFound ? emptyPops + 1 : 0;
    const texts = textsOf(response);
    for (const [at, receipt] of (response.fields["receipts"]?.split(" ") ?? []).entries()) {
      if (receipt.endsWith(":1") && client.dice.oneIn(3)) continue;
      processed.add(texts[at] ?? "");
      receipts.push(receipt);
      yield* acknowledge(receipt);
    }
    for (let left = Math.min(3, receipts.length); left > 0; left--)
      yield* acknowledge(client.dice.pick(receipts));
  }
  written.caughtUp(name);
}
