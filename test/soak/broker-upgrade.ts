import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages, propertyOf } from "#core/broker/protocol/message";
import type { Fields, RemotingCommand } from "#core/broker/protocol/remoting";
import { keptBacklogFormatVersion } from "#core/storage/format/format";
import { otherBuild } from "#harness/other-build";
import { retry } from "#harness/processes";
import { projectRoot } from "#harness/project";
import { type BrokerGroup, startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { UsageError } from "#prod/platform/process/usage-error";
import type { Soak, SoakContext, SoakResult } from "./support/soak.ts";

const topic = "upgrade";
const queues = 4;
/** The first step passes the 128 MiB at which the older build writes a checkpoint. */
const body = new Uint8Array(16_384);
const [firstMessages, laterMessages] = [9_000, 300];
const delayMs = 20_000;
const waitMsMax = 120_000;

export const soak: Soak = {
  summary: "Upgrades three brokers one by one: no message, delay, delivery or offset is lost.",
  usage: "--from COMMIT|DIR",
  optionHelp: ["--from COMMIT|DIR  the older build, such as 54a7d8e: a commit, or a folder with a build"],
  run,
};

/** A producer and a pop consumer that leaves some messages unacknowledged. */
class Traffic {
  readonly client = new RemotingClient();
  readonly sent: string[] = [];
  private readonly acknowledged = new Set<string>();
  private readonly group: BrokerGroup;

  constructor(group: BrokerGroup) {
    this.group = group;
  }

  private ask(code: number, fields: Fields, bytes?: Uint8Array): Promise<RemotingCommand> {
    const attempt = async (): Promise<RemotingCommand> => {
      const response = await this.client.send((await this.group.leader()).address, code, fields, bytes);
      if ([responseCodes.systemError, responseCodes.notServing].some((code) => code === response.code))
        throw new Error(response.remark);
      return response;
    };
    return retry(`request ${code}`, attempt, waitMsMax);
  }

  /** Every tenth message is delayed. */
  async send(count: number): Promise<void> {
    const end = this.sent.length + count;
    const work = async (): Promise<void> => {
      for (let n = this.sent.length; n < end; n = this.sent.length) {
        this.sent.push(`m${n}`);
        const i = `KEYS\u0001m${n}${n % 10 === 0 ? `\u0002TIMER_DELAY_MS\u0001${delayMs}` : ""}`;
        const fields = { b: topic, c: "TBW102", d: `${queues}`, e: `${n % queues}`, i };
        const { code, remark } = await this.ask(requests.sendMessageV2, fields, body);
        if (code !== 0) throw new Error(`a send failed: ${remark}`);
      }
    };
    await Promise.all(Array.from({ length: 16 }, work));
  }

  /** @returns the number of messages received. */
  async pop(acknowledges: boolean): Promise<number> {
    const subscription = { consumerGroup: "popper", topic };
    const response = await this.ask(requests.popMessage, {
      ...subscription,
      maxMsgNums: "32",
      invisibleTime: "5000",
    });
    const receipts = response.fields["receipts"]?.split(" ") ?? [];
    const settled = decodeMessages(response.body).map(async ({ properties }, at) => {
      const key = propertyOf(properties, "KEYS") ?? "";
      if (this.acknowledged.has(key))
        throw new Error(`${key} was delivered after its acknowledgement, or stored twice`);
      const fields = { ...subscription, extraInfo: receipts[at] ?? "" };
      if (acknowledges && (await this.ask(requests.ackMessage, fields)).code === 0)
        this.acknowledged.add(key);
    });
    return (await Promise.all(settled)).length;
  }

  async drain(): Promise<void> {
    const popAll = async (): Promise<void> => {
      while ((await this.pop(true)) > 0);
      const missing = this.sent.filter((key) => !this.acknowledged.has(key));
      if (missing.length > 0)
        throw new Error(`${missing.length} messages are missing, such as ${missing[0]}`);
    };
    await retry("waiting for every message", popAll, waitMsMax);
    for (const key of this.sent.filter((_, at) => at % 97 === 0))
      if (decodeMessages((await this.ask(requests.queryMessage, { topic, key })).body).length !== 1)
        throw new Error(`${key} is not found by its key, or is found twice`);
  }
}

async function run({ values, progress, onStop }: SoakContext): Promise<SoakResult> {
  const { from } = values;
  if (typeof from !== "string") throw new UsageError("--from is missing: the build to upgrade from");
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-broker-upgrade-"));
  const rows: (string | number)[][] = [];
  const problems: string[] = [];
  let group: BrokerGroup | undefined;
  onStop(() => void group?.stop());
  try {
    const old = (await otherBuild(from, directory)).root;
    const brokers = await startBrokerGroup(new Processes(directory, old));
    group = brokers;
    const traffic = new Traffic(brokers);
    const formats = (): string =>
      brokers.brokers
        .map(
          ({ data }) =>
            /formatVersion=(\d)/.exec(fs.readFileSync(`${data}/quorumlog/log/identity`, "utf8"))?.[1],
        )
        .join(" ");
    const waitForFormats = (what: string, isExpected: (format: number) => boolean): Promise<void> => {
      const check = async (): Promise<void> => {
        if (!formats().split(" ").map(Number).every(isExpected))
          throw new Error(`the formats are ${formats()}`);
      };
      return retry(`waiting for ${what}`, check, waitMsMax);
    };
    const step = async (name: string, messages: number): Promise<void> => {
      progress.begin(name, 1);
      await traffic.send(messages);
      for (const acknowledges of [true, false, true]) await traffic.pop(acknowledges);
      rows.push([name, traffic.sent.length, formats()]);
    };
    const replace = async (broker: Server, build = projectRoot): Promise<void> => {
      await broker.kill();
      broker.build = build;
      await brokers.restart(broker);
    };
    // Version 0.2 starts in format 1, and switches at its leader's first retention check, after 10 s.
    await waitForFormats("the older build's format", (format) => format > 1);
    await step("all old", firstMessages);
    const [a, b, c] = brokers.brokers as [Server, Server, Server];
    const oldFormats = formats();
    const plan: readonly [name: string, broker: Server, build?: string][] = [
      ["one new", a],
      ["one new, killed", a],
      ["downgraded", a, old],
      ["one new again", a],
      ["two new", b],
      ["old one killed", c, old],
    ];
    for (const [name, broker, build] of plan) {
      await replace(broker, build);
      await step(name, laterMessages);
    }
    if (formats() !== oldFormats) problems.push("the format changed while a broker ran the older build");
    await replace(c);
    await waitForFormats("the new format", (format) => format === keptBacklogFormatVersion);
    await step("all new", laterMessages);
    await replace(await brokers.leader());
    await step("leader killed", laterMessages);
    await traffic.drain().finally(() => traffic.client.close());
  } catch (error) {
    if (error instanceof UsageError) throw error;
    problems.push((error as Error).message);
  } finally {
    await group?.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
  return {
    title: `Rolling upgrade from ${from}`,
    columns: ["step", "messages sent", "directory formats"],
    rows,
    notes: [],
    figures: { steps: rows },
    failures: problems.map((what) => ({ what, replay: `npm run soak -- broker-upgrade --from ${from}` })),
  };
}
