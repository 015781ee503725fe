import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import {
  type ChannelCredentials,
  credentials,
  loadPackageDefinition,
  type ServiceClientConstructor,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

/** The timeout that RocketMQ's clients use. */
const answerMsMax = 3_000;
const done = 20_000;

interface Sent {
  readonly status: { readonly code: number; readonly message: string };
}

/** Sends messages one at a time through a proxy, as RocketMQ's gRPC clients do. */
export class BrokerSender {
  private readonly call: (request: object, options: object) => Promise<Sent>;
  private readonly close: () => void;
  private readonly topic: string;
  private count = 0;

  constructor(endpoint: string, topic: string, security: ChannelCredentials = credentials.createInsecure()) {
    this.topic = topic;
    const file = fileURLToPath(new URL("../../prod/proto/rocketmq.proto", import.meta.url));
    const { apache } = loadPackageDefinition(
      loadSync(file, { longs: Number, defaults: true }),
    ) as unknown as {
      apache: { rocketmq: { v2: { MessagingService: ServiceClientConstructor } } };
    };
    const client = new apache.rocketmq.v2.MessagingService(endpoint, security, {
      // A shared connection would bring the reconnection delay of an earlier sender.
      "grpc.use_local_subchannel_pool": 1,
    });
    this.call = promisify(client["SendMessage"]?.bind(client) as never);
    this.close = () => client.close();
  }

  /** @throws Error when it is not acknowledged in time. */
  async send(number: number = this.count + 1): Promise<void> {
    this.count = number;
    const message = {
      topic: { name: this.topic },
      systemProperties: { messageId: `message ${this.count}`, messageType: 1 },
      body: Buffer.from(`message ${this.count}`),
    };
    const { status } = await this.call({ messages: [message] }, { deadline: Date.now() + answerMsMax });
    if (status.code !== done) throw new Error(status.message);
  }

  stop(): void {
    this.close();
  }
}
