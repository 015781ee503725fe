import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import {
  LightClient,
  type Prepared,
  prepare,
  prepareBatch,
  prepareSend,
  queueCount,
} from "#bench/broker/light-client";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { memoryOf } from "#harness/process-stats";
import { retry } from "#harness/processes";
import { type BrokerGroup, startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const [long, short] = [20_000_000, 40_000];
const limits = { memoryMiB: 400, memoryGrowth: 1.2, restartMs: 3_000, searchMs: 50, readFactor: 3 };
const topic = "backlog";
const body = new Uint8Array(100).fill(65);
const inFlight = 256;
/** A consumer's default batch. */
const pullMessages = 32;
const readMessagesMax = 1_500_000;
const singleSendsMax = 300_000;
/** Allows for the election. */
const settleMs = 1_000;
const batchMessages = 64;
/** Messages with a key of their own, per stage. */
const probes = 20;

export const soak: Soak = {
  summary:
    "Fills a broker group: memory, restart, key search and backlog reads do not degrade with its size.",
  usage: "[--messages N]",
  optionHelp: [
    `--messages N       messages to keep in the end (${long}; --short ${short}, which ignores the limits)`,
  ],
  run,
};

interface Stage {
  readonly messages: number;
  readonly sentPerSecond: number;
  readonly readPerSecond: number;
  /** The largest peak of any broker since it started, over both sending and reading. */
  readonly memoryMiB: number;
  readonly restartMs: number;
  readonly searchMs: number;
}

class Backlog {
  private readonly group: BrokerGroup;
  private readonly context: SoakContext;
  private readonly keys: string[] = [];
  private sent = 0;
  private turn = 0;

  constructor(group: BrokerGroup, context: SoakContext) {
    this.group = group;
    this.context = context;
  }

  async grow(messages: number): Promise<Stage> {
    const sentPerSecond = await this.connected((client) => this.send(client, messages));
    const readPerSecond = await this.connected((client) => this.read(client));
    const leader = await this.group.leader();
    const memoryMiB = Math.max(
      ...this.group.brokers.map(({ pid }) => memoryOf(pid)?.residentMaxMiB ?? Number.NaN),
    );
    await leader.kill();
    // The new leader has not read its index before. The searches precede the restart, because a restarted
    // broker verifies its whole log, and would compete with them for the CPUs of this machine.
    await pause(settleMs);
    const searchMs = await this.connected((client) => this.search(client));
    const startedAt = performance.now();
    await this.group.restart(leader);
    const restartMs = Math.round(performance.now() - startedAt);
    // A restart leaves a segment without its offset table, which a search of the next stage must rebuild,
    // whichever broker leads then.
    for (const broker of this.group.brokers.filter((one) => one !== leader)) {
      await broker.kill();
      await this.group.restart(broker);
    }
    return { messages, sentPerSecond, readPerSecond, memoryMiB, restartMs, searchMs };
  }

  private async connected(work: (client: LightClient) => Promise<number>): Promise<number> {
    const { address } = await retry("waiting for a leader", () => this.group.leader());
    const client = await LightClient.connect(address);
    return work(client).finally(() => client.close());
  }

  /** Fills the group with batches, which is faster. @returns the rate of single sends at the end. */
  private async send(client: LightClient, total: number): Promise<number> {
    const { progress } = this.context;
    progress.begin(`sending up to ${total} messages`, total);
    const batchesEnd = total - Math.min(singleSendsMax, Math.floor((total - this.sent) / 2));
    const batches = Array.from({ length: queueCount }, (_, queue) =>
      prepareBatch(topic, queue, body, batchMessages),
    );
    const [before, step] = [this.sent, (batchesEnd - this.sent) / probes];
    for (let probe = 1; probe <= probes; probe++) {
      const key = `probe-${this.keys.length}`;
      this.keys.push(key);
      this.sent += 1;
      await client.call(prepareSend(topic, probe % queueCount, body, key));
      await this.repeat(client, batches, { each: batchMessages, until: before + probe * step });
    }
    const sends = Array.from({ length: queueCount }, (_, queue) => prepareSend(topic, queue, body));
    const [singlesStart, startedAt] = [this.sent, performance.now()];
    await this.repeat(client, sends, { each: 1, until: total });
    return perSecond(this.sent - singlesStart, startedAt);
  }

  /** Sends to the queues in turn. @param each the messages per request. */
  private async repeat(
    client: LightClient,
    prepared: readonly Prepared[],
    { each, until }: { readonly each: number; readonly until: number },
  ): Promise<void> {
    const { progress } = this.context;
    const work = async (): Promise<void> => {
      while (this.sent + each <= until) {
        this.sent += each;
        await client.call(prepared[this.turn++ % queueCount] as Prepared);
        if (progress.step(this.sent)) await progress.yieldToEventLoop();
      }
    };
    await Promise.all(Array.from({ length: each === 1 ? inFlight : queueCount * 2 }, work));
  }

  /** One consumer reads every queue from its oldest message, and checks that no offset is missing. */
  private async read(client: LightClient): Promise<number> {
    const perQueue = Math.floor(Math.min(0.9 * this.sent, readMessagesMax) / queueCount);
    const startedAt = performance.now();
    let read = 0;
    const work = async (_: unknown, queue: number): Promise<void> => {
      for (let offset = 0; offset < perQueue;) {
        const fields = {
          consumerGroup: "backlog",
          topic,
          queueId: `${queue}`,
          queueOffset: `${offset}`,
          sysFlag: "0",
        };
        const response = await client.call(
          prepare(requests.pullMessage, { ...fields, maxMsgNums: `${pullMessages}` }),
        );
        for (let at = 0; at < response.body.length; at += response.body.readUInt32BE(at), offset++, read++)
          if (
            response.body.readUInt32BE(at + 12) !== queue ||
            response.body.readUIntBE(at + 22, 6) !== offset
          )
            throw new Error(`queue ${queue} has another message at offset ${offset}`);
      }
    };
    await Promise.all(Array.from({ length: queueCount }, work));
    return perSecond(read, startedAt);
  }

  /** @returns the slowest search, among keys from all over the log. */
  private async search(client: LightClient): Promise<number> {
    let slowest = 0;
    for (const key of this.keys) {
      const startedAt = performance.now();
      const { body } = await client.call(prepare(requests.queryMessage, { topic, key, maxNum: "32" }));
      slowest = Math.max(slowest, performance.now() - startedAt);
      const found = decodeMessages(body);
      if (found.length !== 1 || !found[0]?.properties.includes(`\u0001${key}\u0002`))
        throw new Error(`the search for ${key} found ${found.length} messages, or another one`);
    }
    return Math.ceil(slowest);
  }
}

const perSecond = (count: number, since: number): number =>
  Math.round((1_000 * count) / (performance.now() - since));

function problemsOf(stages: readonly Stage[]): readonly string[] {
  const memories = stages.map(({ memoryMiB }) => memoryMiB);
  const growth = Math.max(...memories) / Math.min(...memories);
  return [
    growth < limits.memoryGrowth ? [] : `memory differs by ${Math.round(100 * (growth - 1))}%`,
    ...stages.flatMap(({ messages, memoryMiB, restartMs, searchMs, readPerSecond, sentPerSecond }) => [
      memoryMiB < limits.memoryMiB ? [] : `with ${messages} messages, a broker took ${memoryMiB} MiB`,
      restartMs < limits.restartMs ? [] : `with ${messages} messages, a restart took ${restartMs} ms`,
      searchMs < limits.searchMs ? [] : `with ${messages} messages, a search took ${searchMs} ms`,
      readPerSecond >= limits.readFactor * sentPerSecond
        ? []
        : `with ${messages} messages, reading is too slow`,
    ]),
  ].flat();
}

async function run(context: SoakContext): Promise<SoakResult> {
  const total = integerOption(context.values, "messages", context.short ? short : long, 1_000);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-broker-backlog-"));
  const group = await startBrokerGroup(new Processes(directory));
  context.onStop(() => void group.stop());
  const stages: Stage[] = [];
  try {
    await group.createTopic(topic);
    const backlog = new Backlog(group, context);
    for (const messages of [Math.floor(total / 10), total]) stages.push(await backlog.grow(messages));
  } finally {
    await group.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
  const replay = `npm run soak -- broker-backlog --messages ${total}`;
  return {
    title: `Three brokers with messages of ${body.length} bytes`,
    columns: ["messages", "sent/s", "read/s", "peak MiB", "restart ms", "slowest search ms"],
    rows: stages.map((stage) => Object.values(stage)),
    notes: [
      `Limits: ${limits.memoryMiB} MiB and 20% between the stages, ${limits.restartMs} ms for a restart, ` +
        `${limits.searchMs} ms for a search, and reading ${limits.readFactor} times as fast as sending.`,
    ],
    figures: { stages },
    // A short run is over before the processes have warmed up.
    failures: context.short ? [] : problemsOf(stages).map((what) => ({ what, replay })),
  };
}
