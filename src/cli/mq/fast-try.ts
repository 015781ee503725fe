import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { exitCodeOf, exitCodes } from "../../prod/base/exit-codes.ts";
import { loadBrokerSettings } from "../../prod/broker/broker-config.ts";
import type { DaemonSetup } from "../command/daemon.ts";
import { daemonCommand } from "../command/daemon.ts";
import { root } from "../command/invocation.ts";

const files = ["n0", "n1", "n2"].map((id) => path.join(root, `conf/dledger/broker-${id}.conf`));
const portVariable = "MQ_PORT";

/**
 * `fast-try.sh start|stop`: a name server, a group of three brokers and the gRPC proxy, in the background.
 * @returns the exit code.
 */
export async function fastTryCommand([action, ...more]: readonly string[]): Promise<number> {
  if ((action !== "start" && action !== "stop") || more.length > 0) {
    process.stderr.write("Usage: fast-try.sh start|stop\n");
    return exitCodes.usage;
  }
  const missing = files.find((file) => !fs.existsSync(file));
  if (missing !== undefined) {
    process.stderr.write(`${missing} does not exist\n`);
    return exitCodes.failed;
  }
  let brokers: readonly { readonly file: string; readonly port: number }[];
  try {
    brokers = files.map((file) => ({ file, port: loadBrokerSettings(file).port }));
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
      home: root,
      // The proxy must use the name server that starts here, not one that the shell sets for its clients.
      environment: { ...process.env, NAMESRV_ADDR: undefined, [portVariable]: String(port) },
    };
    return daemonCommand([action, name, ...args], setup);
  };
  const otherServices = [
    { name: "mqnamesrv", port: 9_876 },
    { name: "mqproxy", port: 8_081 },
  ];
  const codes = await Promise.all([
    ...brokers.map(({ file, port }) => run("mqbroker", port, action === "start" ? ["-c", file] : [])),
    ...otherServices.map(({ name, port }) => run(name, port, [])),
  ]);
  return codes.find((code) => code !== exitCodes.ok) ?? exitCodes.ok;
}
