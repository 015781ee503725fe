import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { retry } from "#harness/processes";
import { type BrokerGroup, startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { brokerProxy } from "#harness/servers/roles";
import { BrokerSender } from "./nodes/broker-sender.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

/** Time limit after the kill, both for the next acknowledged send and for the name server update. */
const limitMs = 2_000;
const long = 20;
const short = 3;
/** Delay between the group's recovery and the next kill. */
const settleMs = 500;
const topic = "kills";
const replay = "npm run soak -- broker-kills";

export const soak: Soak = {
  summary: "Kills the leader of a broker group: the next send through the proxy is acknowledged within 2 s.",
  usage: "[--kills N]",
  optionHelp: [`--kills N          times to kill the leader (${long}; --short ${short}), at least 1`],
  run,
};

interface Kill {
  /** Time until a send that started after the kill is acknowledged. */
  readonly sendMs: number;
  /** Time until the name server reports a new leader. */
  readonly shownMs: number;
}

async function killLeader(group: BrokerGroup, sender: BrokerSender): Promise<Kill> {
  const leader = await group.leader();
  await sender.send();
  const killedAt = performance.now();
  const since = (): number => Math.round(performance.now() - killedAt);
  void leader.kill();
  const shown = async (): Promise<number> => {
    while ((await group.leader().catch(() => leader)) === leader) await pause(10);
    return since();
  };
  const acknowledged = retry("waiting for a message to be acknowledged", () => sender.send(), 20_000).then(
    since,
  );
  const [sendMs, shownMs] = await Promise.all([acknowledged, shown()]);
  await leader.waitForExit();
  await group.restart(leader);
  await pause(settleMs);
  return { sendMs, shownMs };
}

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const count = integerOption(values, "kills", brief ? short : long, 1);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-broker-kills-"));
  const processes = new Processes(directory);
  const group = await startBrokerGroup(processes);
  onStop(() => void group.stop());
  const kills: Kill[] = [];
  let sender: BrokerSender | undefined;
  try {
    await group.createTopic(topic);
    const proxy = await brokerProxy(processes, group.nameServer);
    await proxy.start();
    const begun = new BrokerSender(proxy.address, topic);
    sender = begun;
    await retry("waiting for the proxy to accept messages", () => begun.send());
    progress.begin("SIGKILL of the leader", count);
    while (kills.length < count) {
      kills.push(await killLeader(group, begun));
      progress.step(kills.length);
      await progress.yieldToEventLoop();
    }
  } finally {
    sender?.stop();
    await group.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
  const slow = kills.filter(({ sendMs, shownMs }) => Math.max(sendMs, shownMs) > limitMs);
  return {
    title: "Milliseconds after the leader was killed",
    columns: ["kill", "next acknowledged send", "name server reports the new leader"],
    rows: kills.map(({ sendMs, shownMs }, at) => [at + 1, sendMs, shownMs]),
    notes: [`Limit: ${limitMs} for both.`],
    figures: { kills },
    failures:
      slow.length === 0
        ? []
        : [
            {
              what: `${slow.length} of ${count} kills took longer than ${limitMs} ms`,
              replay,
              details: { slow },
            },
          ],
  };
}
