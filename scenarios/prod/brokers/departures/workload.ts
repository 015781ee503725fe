/** gRPC consumers that cancel their call or disconnect while they wait for messages. It needs a run without faults. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { codes } from "#prod/servers/broker/proxy/grpc-status";
import { timeOf } from "#prod/servers/broker/proxy/message-format";
import { Remoting } from "../remoting.ts";
import { delayMsMax, invisibleMs, lastPopMsMax, noticeMs, type Probe } from "./check.ts";
import { ProxyConnection } from "./connection.ts";

interface Response {
  readonly status?: { readonly code: number };
  readonly message?: {
    readonly body: Buffer;
    readonly systemProperties: { readonly receiptHandle: string; readonly deliveryAttempt: number };
  };
}

const topic = { name: "departures" };
const group = { name: "departing" };
const waitMsMax = 1_200;
const below = (limit: number): number => Math.floor(Math.random() * limit);

function receive(connection: ProxyConnection, pollMs: number, signal?: AbortSignal): Promise<Response[]> {
  const request = {
    group,
    messageQueue: { topic },
    batchSize: 8,
    invisibleDuration: timeOf(invisibleMs),
    longPollingTimeout: timeOf(pollMs),
  };
  return connection.call("ReceiveMessage", request, signal);
}

/** Receives messages without acknowledging them, until it leaves. @returns its connection, which may be open. */
async function waitAndLeave(isCancelling: boolean): Promise<ProxyConnection> {
  const connection = await new ProxyConnection().opened();
  const cancellation = new AbortController();
  let hasLeft = false;
  const leave = async (): Promise<void> => {
    await pause(below(waitMsMax));
    hasLeft = true;
    if (isCancelling) cancellation.abort();
    else connection.disconnect();
  };
  const wait = async (): Promise<void> => {
    try {
      while (!hasLeft) await receive(connection, 30_000, cancellation.signal);
    } catch (error) {
      if (!hasLeft) throw error;
    }
  };
  await Promise.all([leave(), wait()]);
  return connection;
}

/** A producer, and a consumer that stays. */
class Prober {
  readonly probes: Probe[] = [];
  private readonly connection: ProxyConnection;

  constructor(connection: ProxyConnection) {
    this.connection = connection;
  }

  async send(leftAt?: number): Promise<Probe> {
    const body = `probe ${this.probes.length + 1}`;
    const timing = leftAt === undefined ? {} : { afterDepartureMs: Date.now() - leftAt };
    const systemProperties = { messageId: body, messageType: 1, bodyEncoding: 1 };
    const [response] = await this.connection.call<Response>("SendMessage", {
      messages: [{ topic, systemProperties, body: Buffer.from(body) }],
    });
    assert(response?.status?.code === codes.ok, `"${body}" failed: ${JSON.stringify(response)}`);
    const probe = { body, ...timing, acknowledgedAt: Date.now() };
    this.probes.push(probe);
    return probe;
  }

  /** Consumes until it has received the wanted messages, or until they are overdue even after an invisible time. */
  async consume(wanted: readonly Probe[]): Promise<void> {
    const deadline = Date.now() + invisibleMs + delayMsMax;
    while (wanted.some(({ delivery }) => delivery === undefined) && Date.now() < deadline) {
      const responses = await receive(this.connection, 1_000);
      const at = Date.now();
      for (const { message } of responses) {
        if (message === undefined) continue;
        const { receiptHandle, deliveryAttempt: attempt } = message.systemProperties;
        const probe = this.probes.find(({ body }) => body === `${message.body}`);
        assert(probe !== undefined, `"${message.body}" was delivered, but never sent.`);
        probe.delivery ??= { at, attempt };
        const entries = [{ messageId: probe.body, receiptHandle }];
        await this.connection.call("AckMessage", { group, topic, entries });
      }
    }
  }
}

/**
 * In each round, consumers leave, and then a message is sent. The consumer that stays asks for it only after that, so
 * that a pop of theirs gets it first. Four rounds cover both ways to leave, with a send during and after the last pop.
 */
export async function runDepartures(rounds: number): Promise<readonly Probe[]> {
  await new Remoting().createTopic(topic.name);
  // The broker registers the topic with the name servers.
  await pause(500);
  const prober = new Prober(await new ProxyConnection().opened());
  const firstCase = below(4);
  for (let round = 0; round < rounds; round++) {
    const [isCancelling, isDuringLastPop] = [(firstCase + round) % 2 === 0, (firstCase + round) % 4 < 2];
    const racing = below(3) === 0 ? pause(below(waitMsMax)).then(() => prober.send()) : undefined;
    const departures = Array.from({ length: 1 + below(3) }, () => waitAndLeave(isCancelling));
    const connections = await Promise.all(departures);
    const leftAt = Date.now();
    await Promise.all([racing, pause((isDuringLastPop ? noticeMs : lastPopMsMax + 1) + below(500))]);
    await prober.consume([await prober.send(leftAt)]);
    for (const connection of connections) connection.disconnect();
  }
  await prober.consume(prober.probes);
  return prober.probes;
}
