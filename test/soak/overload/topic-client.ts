import type { Socket } from "node:net";
import { requests } from "#core/broker/protocol/codes";
import { failure } from "./basics.ts";
import { framedSocket, sized } from "./framed-socket.ts";

export interface Response {
  /** A text if no response has arrived. */
  readonly code: number | "timeout" | "connection-lost";
  readonly remark?: string;
  readonly extFields?: { readonly [name: string]: string };
  readonly body?: Buffer;
}

/** A RocketMQ client that, like Apache's, sends every request at once and keeps its connection after a timeout. */
export class TopicClient {
  private readonly port: number;
  private readonly calls = new Map<number, (response: Response) => void>();
  private socket: Socket | undefined;
  private opaque = 0;

  constructor(port: number) {
    this.port = port;
  }

  async send(topic: string, body: Uint8Array | string, timeoutMs: number): Promise<void> {
    const fields = { a: "overload", b: topic, c: "TBW102", d: 4, e: 0, f: 0, g: Date.now(), h: 0, i: "" };
    const { code, extFields } = await this.request(requests.sendMessageV2, fields, body, timeoutMs);
    if (typeof code === "string") throw failure(code, "unknown");
    if (code !== 0) throw failure(`code ${code}`, extFields?.["outcome"] === "unknown" ? "unknown" : "later");
  }

  async createTopic(topic: string, queues = 1): Promise<void> {
    const { code } = await this.request(requests.createTopic, {
      ...{ topic, defaultTopic: "TBW102", readQueueNums: queues, writeQueueNums: queues },
      ...{ perm: 6, topicFilterType: "SINGLE_TAG", topicSysFlag: 0, order: false },
    });
    if (code !== 0) throw failure(`code ${code}`, "later");
  }

  pull(topic: string, queueOffset: number): Promise<Response> {
    return this.request(requests.pullMessage, {
      ...{ consumerGroup: "readers", topic, queueId: 0, queueOffset, maxMsgNums: 32, sysFlag: 4 },
      ...{
        subscription: "*",
        commitOffset: 0,
        suspendTimeoutMillis: 0,
        subVersion: 0,
        expressionType: "TAG",
      },
    });
  }

  /** Stops reading. */
  stall(): void {
    this.socket?.pause();
  }

  close(): void {
    this.socket?.destroy();
  }

  private request(
    code: number,
    fields: object,
    body: Uint8Array | string = "",
    timeoutMs = 30_000,
  ): Promise<Response> {
    return new Promise((resolve) => {
      const opaque = ++this.opaque;
      const respond = (response: Response): void => {
        clearTimeout(timer);
        this.calls.delete(opaque);
        resolve(response);
      };
      const timer = setTimeout(() => respond({ code: "timeout" }), timeoutMs);
      this.calls.set(opaque, respond);
      const extFields = Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, `${value}`]));
      const header = JSON.stringify({ code, extFields, flag: 0, language: "JAVA", opaque, version: 479 });
      this.socket ??= this.connect();
      this.socket.write(sized(sized(header), body));
    });
  }

  private connect(): Socket {
    const receive = (frame: Buffer): void => {
      const headerEnd = 4 + frame.readUIntBE(1, 3);
      const header = JSON.parse(frame.toString("utf8", 4, headerEnd));
      if (header.flag & 1) this.calls.get(header.opaque)?.({ ...header, body: frame.subarray(headerEnd) });
    };
    return framedSocket(this.port, receive, () => {
      this.socket = undefined;
      for (const respond of this.calls.values()) respond({ code: "connection-lost" });
    });
  }
}
