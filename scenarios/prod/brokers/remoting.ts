import { Admin } from "#cli/mq/admin-client";
import { sendRequest } from "#cli/mq/messages";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { cluster, nameServers, portOf, queues, topic } from "./cluster.ts";
import type { History, Send } from "./history.ts";

/** A producer and a pull consumer that use the client of `mqadmin`. */
export class Remoting {
  private readonly client = new RemotingClient();
  private readonly offsets = new Array<number>(queues).fill(0);

  private get admin(): Admin {
    const nameServer = nameServers[Math.floor(Math.random() * nameServers.length)];
    return new Admin(`${nameServer}:${portOf.nameServer}`, this.client);
  }

  async createTopic(name: string = topic): Promise<void> {
    const { admin } = this;
    const fields = { topic: name, readQueueNums: `${queues}`, writeQueueNums: `${queues}`, perm: "6" };
    for (const address of await admin.leadersOf(cluster))
      await admin.request(address, requests.createTopic, fields);
  }

  async send(send: Send): Promise<void> {
    const { address } = await this.admin.leaderFor(topic);
    const request = sendRequest({ topic, key: undefined, tag: undefined, queue: undefined });
    const body = Buffer.from(send.body);
    const { code, fields, remark } = await this.client.send(
      address,
      requests.sendMessageV2,
      request.fields,
      body,
    );
    if (code === responseCodes.notServing) send.outcome = "rejected";
    if (code !== responseCodes.success) throw new Error(`code ${code}: ${remark}`);
    send.offset = Number(fields["queueOffset"]);
  }

  /** Reads the next messages of every queue. */
  async pull({ deliveries }: History): Promise<void> {
    const { address } = await this.admin.leaderFor(topic);
    for (const [queue, offset] of this.offsets.entries()) {
      const asked = { topic, queueId: `${queue}`, queueOffset: `${offset}`, maxMsgNums: "64", sysFlag: "0" };
      const { code, fields, body } = await this.client.send(address, requests.pullMessage, asked);
      if (code !== responseCodes.success) continue;
      const at = Date.now();
      for (const message of decodeMessages(body))
        deliveries.push({
          group: "pull",
          body: Buffer.from(message.body).toString(),
          position: `${queue}:${message.queueOffset}`,
          attempt: 1,
          at,
          invisibleUntil: at,
          acknowledgement: { startedAt: at, outcome: "acknowledged" },
        });
      this.offsets[queue] = Number(fields["nextBeginOffset"]);
    }
  }
}
