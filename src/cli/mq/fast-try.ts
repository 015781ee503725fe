import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { RemotingClient } from "../../prod/clients/queues/remoting-client.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { root } from "../../prod/platform/process/invocation.ts";
import { loadBrokerSettings } from "../../prod/servers/broker/broker-config.ts";
import { type DaemonSetup, runDaemonAction } from "../command/daemon.ts";
import { confFile, home } from "../command/home.ts";
import { showUsage } from "../command/show-usage.ts";
import { type Command, dispatch } from "../command/table.ts";
import { Admin } from "./admin-client.ts";
import { awaitBrokers, type ExpectedBroker } from "./await-brokers.ts";

const files = ["n0", "n1", "n2"].map((id) => confFile(`dledger/broker-${id}.conf`));
const portVariable = "MQ_PORT";
const nameServerPort = 9_876;
const electionSecondsMax = 45;

/** `fast-try.sh start|stop`. @returns the exit code. */
export function fastTryCommand(args: readonly string[]): Promise<number> {
  const name = "fast-try.sh";
  const command = (action: "start" | "stop", summary: string): Command => ({
    name: action,
    summary,
    load: async () => async (rest) =>
      rest.length > 0 ? showUsage(`Usage: ${name} ${action}\n`, rest) : await runAll(action),
  });
  const commands = [
    command("start", "start a name server, a group of three brokers and the gRPC proxy in the background"),
    command("stop", "stop them"),
  ];
  return dispatch({ name, usage: `${name} start|stop`, commands }, args);
}

async function runAll(action: "start" | "stop"): Promise<number> {
  const missing = files.find((file) => !fs.existsSync(file));
  if (missing !== undefined) {
    process.stderr.write(`${missing} does not exist\n`);
    return exitCodes.failed;
  }
  let brokers: readonly (ExpectedBroker & { readonly file: string })[];
  try {
    brokers = files.map((file) => ({ ...loadBrokerSettings(file), file }));
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`${error.message}\n`);
    return exitCodeOf(error);
  }
  const run = (name: string, port: number, args: readonly string[]): Promise<number> => {
    const setup: DaemonSetup = {
      services: [
        {
          name,
          title: `${name} ${port}`,
          mayAlreadyRun: true,
          port: { variable: portVariable, fallback: "0" },
        },
      ],
      program: path.join(root, "dist/cli/mq.js"),
      home: home(),
      // The proxy must use the name server that starts here, not one that the shell sets for its clients.
      environment: { ...process.env, NAMESRV_ADDR: undefined, [portVariable]: String(port) },
    };
    return runDaemonAction(action, name, args, setup);
  };
  const otherServices = [
    { name: "mqnamesrv", port: nameServerPort },
    { name: "mqproxy", port: 8_081 },
  ];
  const codes = await Promise.all([
    ...brokers.map(({ file, port }) => run("mqbroker", port, action === "start" ? ["-c", file] : [])),
    ...otherServices.map(({ name, port }) => run(name, port, [])),
  ]);
  const failure = codes.find((code) => code !== exitCodes.ok);
  return failure ?? (action === "start" ? await awaitLeader(brokers) : exitCodes.ok);
}

/** @returns the exit code. */
async function awaitLeader(brokers: readonly ExpectedBroker[]): Promise<number> {
  const address = `127.0.0.1:${nameServerPort}`;
  // This name server has no certificate, even if the shell has one for the clients of another cluster.
  const admin = new Admin(address, new RemotingClient());
  const missing = await awaitBrokers(admin, brokers, electionSecondsMax * 1_000);
  await admin.client.close();
  if (missing === undefined) {
    process.stdout.write(`the brokers have a leader, and the name server ${address} lists them\n`);
    return exitCodes.ok;
  }
  process.stderr.write(
    `The servers have started, but after ${electionSecondsMax} s ${missing}. Check their logs, and that ` +
      `the brokers have namesrvAddr=${address}. "fast-try.sh stop" stops them.\n`,
  );
  return exitCodes.failed;
}
