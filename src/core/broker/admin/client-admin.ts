import { type Micros, second } from "../../base/units.ts";
import type { ClientRequest } from "../consume/client-calls.ts";
import type { Client } from "../consume/clients.ts";
import type { BrokerContext } from "../context.ts";
import { requests, responseCodes } from "../protocol/codes.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { toJson } from "../state/entries.ts";
import type { MessageQueries } from "./message-queries.ts";

/** As in RocketMQ. */
const callTimeout: Micros = 10 * second;

const addressOf = ({ connection: { remote } }: Client): string => `${remote.host}:${remote.port}`;
const connectionOf = (client: Client): object => {
  const { id: clientId, language, version } = client;
  return { clientId, clientAddr: addressOf(client), language, version };
};
const producerInfoOf = (client: Client): object => {
  const { id: clientId, language, version, heartbeatAtMs: lastUpdateTimestamp } = client;
  return { clientId, remoteIP: `/${addressOf(client)}`, language, version, lastUpdateTimestamp };
};

/** Handles the requests that describe connected clients, and those that the broker passes on to a consumer. */
export class ClientAdmin {
  private readonly context: BrokerContext;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** Any broker handles these. @returns false for another request. */
  handle({ code, fields }: RemotingCommand, reply: Reply): boolean {
    const { clients } = this.context;
    const { consumerGroup = "", producerGroup = "", group = "", topic = "", clientId = "" } = fields;
    switch (code) {
      case requests.getConsumerListByGroup:
        reply(this.consumerIds(consumerGroup));
        return true;
      case requests.getConsumerConnections:
        reply(this.consumerConnections(consumerGroup));
        return true;
      case requests.getProducerConnections:
        reply(this.producerConnections(producerGroup));
        return true;
      case requests.getAllProducers: {
        const rows = clients
          .producerGroups()
          .map((group) => [group, clients.producers(group).map(producerInfoOf)]);
        reply({ body: toJson({ data: Object.fromEntries(rows) }) });
        return true;
      }
      case requests.getSubscription:
        reply({ body: toJson({ group, topic, subscriptionData: clients.subscriptions(group).get(topic) }) });
        return true;
      case requests.getConsumerRunningInfo: {
        const jstackEnable = String(fields["jstackEnable"] === "true");
        this.callConsumer({ code, fields: { consumerGroup, clientId, jstackEnable } }, reply);
        return true;
      }
      default:
        return false;
    }
  }

  /** Makes one consumer process a stored message, and responds with the result that it reports. */
  consumeDirectly(request: RemotingCommand, messages: MessageQueries, reply: Reply): void {
    const { consumerGroup = "", clientId = "", msgId = "" } = request.fields;
    const fields = { consumerGroup, clientId, msgId, brokerName: this.context.name };
    const found = ({ code = responseCodes.success, ...rest }: RemotingResponse): void => {
      if (code !== responseCodes.success || rest.body === undefined) reply({ code, ...rest });
      else this.callConsumer({ code: request.code, fields, body: rest.body }, reply);
    };
    // A message id ends with the commit log offset.
    const offset = String(Number.parseInt(msgId.slice(-16), 16));
    messages.handle(
      { ...request, code: requests.viewMessageById, fields: { offset } },
      Object.assign(found, reply),
    );
  }

  private callConsumer(request: ClientRequest, reply: Reply): void {
    const { clients } = this.context;
    const { consumerGroup = "", clientId } = request.fields;
    const who = `the consumer ${clientId} of the group ${consumerGroup}`;
    const client = clients.consumers(consumerGroup).findLast(({ id }) => id === clientId);
    if (client === undefined) return reply(refuse(responseCodes.systemError, `${who} is not online`));
    clients.call(client, request, callTimeout, (response) => {
      if (typeof response !== "string")
        reply({ code: response.code, remark: response.remark, body: response.body });
      else if (response === "timeout")
        reply(refuse(responseCodes.consumerTimeout, `${who} did not respond in ${callTimeout / second} s`));
      else reply(refuse(responseCodes.systemError, `${who} has disconnected or is not reading`));
    });
  }

  private consumerIds(group: string): RemotingResponse {
    const consumerIdList = this.context.clients.consumers(group).map(({ id }) => id);
    // On an error clients keep their queues. An empty list, as after a restart, would make them drop all.
    return consumerIdList.length === 0
      ? refuse(responseCodes.systemError, `no consumer for this group, ${group}`)
      : { body: toJson({ consumerIdList }) };
  }

  private producerConnections(group: string): RemotingResponse {
    const connectionSet = this.context.clients.producers(group).map(connectionOf);
    return connectionSet.length === 0
      ? refuse(responseCodes.systemError, `the producer group[${group}] not exist`)
      : { body: toJson({ connectionSet }) };
  }

  private consumerConnections(group: string): RemotingResponse {
    const { clients } = this.context;
    const members = clients.consumers(group);
    const about = members.at(-1)?.consumerGroups.get(group);
    if (about === undefined)
      return refuse(responseCodes.groupOffline, `the consumer group[${group}] not online`);
    return {
      body: toJson({
        connectionSet: members.map(connectionOf),
        consumeType: about.consumeType,
        messageModel: about.messageModel,
        consumeFromWhere: about.consumeFromWhere,
        subscriptionTable: Object.fromEntries(clients.subscriptions(group)),
      }),
    };
  }
}
