import { setTimeout as pause } from "node:timers/promises";
import { Client, credentials, Metadata, type MethodDefinition } from "@grpc/grpc-js";
import { loadService } from "#prod/runtime/grpc/service-definition";
import { codes } from "#prod/servers/broker/proxy/grpc-status";
import { ErrorCounts, range } from "./basics.ts";

interface Part {
  readonly message?: object | null;
  readonly status?: { readonly code: number } | null;
}

const channelOptions = { "grpc.use_local_subchannel_pool": 1, "grpc.enable_http_proxy": 0 };

/** gRPC consumers that wait for messages with long polls, over 50 connections. */
export class IdleConsumers {
  received = 0;
  readonly errors: ErrorCounts = new ErrorCounts();
  private readonly method = loadService("rocketmq", "apache.rocketmq.v2.MessagingService", {})[
    "ReceiveMessage"
  ] as MethodDefinition<object, Part>;
  private readonly channels: readonly Client[];
  private isClosed = false;

  constructor(address: string) {
    this.channels = range(50).map(() => new Client(address, credentials.createInsecure(), channelOptions));
  }

  async consume(id: number, group: string, topic: string): Promise<void> {
    const { path, requestSerialize, responseDeserialize } = this.method;
    const channel = this.channels[id % this.channels.length] as Client;
    const metadata = new Metadata();
    metadata.set("x-mq-client-id", `consumer-${id}`);
    const request = {
      group: { name: group },
      messageQueue: { topic: { name: topic }, id: -1, broker: { name: "RaftNode00" } },
      filterExpression: { type: 1, expression: "*" },
      batchSize: 16,
      invisibleDuration: { seconds: 300 },
      longPollingTimeout: { seconds: 20 },
    };
    for (; !this.isClosed; await pause(100)) {
      const options = { deadline: Date.now() + 25_000 };
      const call = channel.makeServerStreamRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadata,
        options,
      );
      try {
        for await (const part of call) this.count(part);
      } catch (error) {
        this.errors.add(`grpc ${(error as { readonly code: number }).code}`);
      }
    }
  }

  close(): void {
    this.isClosed = true;
    for (const channel of this.channels) channel.close();
  }

  private count({ message, status }: Part): void {
    if (message) this.received += 1;
    else if (status && status.code !== codes.ok && status.code !== codes.noMessage)
      this.errors.add(`${status.code}`);
  }
}
