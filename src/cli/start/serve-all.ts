import type { Logger } from "pino";
import { LogError } from "../../core/base/errors.ts";
import { type HostConfig, type HostSources, loadHostConfig } from "../../prod/all-in-one/host-config.ts";
import { credentialsOf } from "../../prod/all-in-one/host-plan.ts";
import { HostProcess } from "../../prod/all-in-one/host-process.ts";
import { readAccess } from "../../prod/clients/common/cluster-access.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { type Host, portOf } from "../../prod/platform/process/hosts.ts";
import { drainSecondsMax, drainVariable } from "../../prod/runtime/config/service-keys.ts";
import type { Service } from "../../prod/runtime/lifecycle/run.ts";
import { killSelf, threadsIdle } from "../../prod/runtime/lifecycle/stop-signals.ts";
import { clientKeys } from "../../prod/servers/broker/access/client-keys.ts";
import { runService } from "../run-service.ts";
import { seedsOn } from "../status/host-seeds.ts";

/** The servers stop one after another, in addition to the broker's drain. */
const stopMsMax = 25_000;
/** How long a failed process waits for its disk before it is killed. */
const exitMsMax = 2_000;

/** `quorumlog serve all`. Exits the process, because some servers may be running when another cannot start. */
export async function runAll(name: string, sources: HostSources): Promise<never> {
  const code = await runService(name, () => {
    const config = loadHostConfig(sources);
    const drain = config.serverSettings.find(({ key }) => key === "broker.drainSeconds")?.value;
    const drainSeconds = Math.min(Number(drain ?? config.environment[drainVariable]) || 0, drainSecondsMax);
    return {
      logLevel: config.logLevel,
      warnings: config.warnings,
      stopTimeoutMs: stopMsMax + drainSeconds * 1_000,
      create: (logger) => serviceOf(config, logger),
    };
  });
  return await exit(code);
}

/** `process.exit` would wait for a thread that is blocked on a failed disk. */
async function exit(code: number): Promise<never> {
  setTimeout(() => killSelf("SIGKILL"), exitMsMax);
  if (code !== exitCodes.ok) await threadsIdle();
  process.exit(code);
}

function serviceOf(config: HostConfig, logger: Logger): Service {
  let hasFailed = false;
  const host = new HostProcess(config, logger, (error) => {
    if (!(error instanceof LogError)) throw error;
    if (hasFailed) return;
    hasFailed = true;
    logger.fatal(`${error.message}; exiting, so that the process can be restarted`);
    void exit(exitCodes.failed);
  });
  return {
    async start() {
      await host.start();
      await startConsole(config, config.hosts[host.self ?? 0] as Host, logger);
    },
    stop: () => host.stop(),
    describe: () => host.describe(),
  };
}

/** It listens on loopback, and exits with the process. No service depends on it, so a busy port is only a warning. */
async function startConsole(config: HostConfig, own: Host, logger: Logger): Promise<void> {
  const { consolePort = portOf(own, "console"), hosts, services } = config;
  if (consolePort === 0) return;
  const { ConsoleServer } = await import("../../operate/console/console-server.ts");
  const credentials = { access: readAccess(credentialsOf(config, "client-reader")), keys: clientKeys() };
  const sources = { seeds: seedsOn(hosts, services), paths: [], credentials, timeoutMs: 1_000 };
  try {
    const server = new ConsoleServer({ sources, waitsForVisitor: true });
    logger.info(`the console is at ${await server.listen("127.0.0.1", consolePort)}`);
  } catch (error) {
    if (!(error instanceof CommandFault)) throw error;
    logger.warn(`there is no console: ${error.message.replace("--port", "--console-port")}`);
  }
}
