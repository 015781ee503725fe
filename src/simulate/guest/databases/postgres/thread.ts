/** The thread that owns the real servers. The simulation's thread is blocked while a command runs here. */

import { createHash } from "node:crypto";
import { workerData } from "node:worker_threads";
import { required } from "../../../../core/base/assert.ts";
import { type Code, LockStep } from "./lock-step/lock-step.ts";
import { Monitor } from "./lock-step/monitor.ts";
import { type Command, type PostgresPlan, Refusal, type Reply } from "./protocol.ts";
import { Cluster, monitorDatabase } from "./server/cluster.ts";
import type { Image } from "./server/data-directory.ts";
import { Workspace } from "./server/workspace.ts";
import { quoteName } from "./sql/tokens.ts";
import type { ThreadData } from "./thread-call.ts";

const templatesMax = 16;
const { port, replies, commandMsMax } = workerData as ThreadData;
const clusters: Cluster[] = [];
const runs = new Map<number, LockStep>();
/** By installation and locale. */
const emptyImages = new Map<string, Image>();
/** By plan, oldest first. */
const templates = new Map<string, Code & { readonly image: Image }>();
let workspace: Workspace | undefined;

const templateKey = (server: number, plan: PostgresPlan, image: string | undefined): string =>
  image === undefined
    ? createHash("sha256").update(JSON.stringify(plan)).digest("hex")
    : `${image} ${server}`;

function endRun(server: number): void {
  runs.get(server)?.mailbox.close();
  runs.delete(server);
}

async function reset(server: number, cluster: Cluster, plan: PostgresPlan, image?: string): Promise<Reply> {
  endRun(server);
  const installation = `${plan.bin} ${plan.locale}`;
  const empty = emptyImages.get(installation) ?? (await cluster.initialize(plan));
  emptyImages.set(installation, empty);
  const template = templates.get(templateKey(server, plan, image));
  await cluster.start(plan, template?.image ?? empty);
  const admin = await cluster.administer(monitorDatabase);
  const { database = "postgres" } = plan;
  if (template === undefined && database !== "postgres")
    await admin.query(`create database ${quoteName(database)}`);
  runs.set(server, new LockStep(plan, cluster, await Monitor.open(admin), template));
  return template === undefined ? { type: "no-template" } : { type: "done", effects: [] };
}

async function execute(command: Command): Promise<Reply> {
  const { server } = command;
  workspace ??= new Workspace();
  clusters[server] ??= new Cluster(workspace, `${server}`);
  const cluster = clusters[server];
  if (command.type === "reset") return reset(server, cluster, command.plan, command.image);
  const run = required(runs.get(server), "the server has been reset");
  if (command.type === "step") return { type: "done", effects: await run.step(command.event, command.now) };
  endRun(server);
  templates.set(templateKey(server, run.plan, command.image), {
    image: await cluster.capture(),
    traits: run.traits,
  });
  for (const key of [...templates.keys()].slice(0, -templatesMax)) templates.delete(key);
  return command.image === undefined ? reset(server, cluster, run.plan) : { type: "done", effects: [] };
}

port.on("message", async (command: Command) => {
  let timer: NodeJS.Timeout | undefined;
  const active = () => runs.get(command.server)?.active;
  const stalled = new Promise<never>((_, reject) => {
    const fail = (): void =>
      reject(
        new Error(
          `PostgreSQL did not finish within ${commandMsMax / 1_000} s of real time. ${active()?.conversation.recorder.sql ?? ""}`,
        ),
      );
    timer = setTimeout(fail, commandMsMax);
  });
  const reply = await Promise.race([execute(command), stalled]).catch(
    (error: Error): Reply =>
      error instanceof Refusal
        ? {
            type: "refused",
            feature: `${error.feature} in PostgreSQL`,
            sql: error.sql,
            session: active()?.id,
          }
        : { type: "failed", message: error.message },
  );
  clearTimeout(timer);
  port.postMessage(reply);
  Atomics.add(replies, 0, 1);
  Atomics.notify(replies, 0);
});
