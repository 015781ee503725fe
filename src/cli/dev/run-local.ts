import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage } from "../../prod/platform/process/host-error.ts";
import { commandFrom } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { faultExitCode } from "../command/fault.ts";
import { Interrupt } from "../command/interrupt.ts";
import { LocalServices, type RunningService } from "./local-services.ts";

export interface LocalCluster {
  /** The command, for messages. */
  readonly name: string;
  /** Undefined for a temporary directory, which is deleted on exit. */
  readonly directory: string | undefined;
  /** Options for the Node.js process of each service. */
  readonly nodeFlags?: readonly string[];
  /** Starts the services and prints how to use them. */
  start(services: LocalServices, directory: string): Promise<void>;
  /** Reports a service that exited unexpectedly. */
  onExit(service: RunningService, message: string): void;
  onStop(): void;
}

/** Runs local services until Ctrl-C, or until all have exited. It then exits the process. */
export async function runLocal(cluster: LocalCluster): Promise<never> {
  const interrupt = new Interrupt();
  let end: (code: number) => void = () => undefined;
  const ended = new Promise<number>((resolve) => {
    end = resolve;
  });
  interrupt.onRequest(() => end(exitCodes.ok));
  let code: number;
  let services: LocalServices | undefined;
  let temporary: string | undefined;
  try {
    const prefix = path.join(os.tmpdir(), `${cluster.name.replace(" ", "-")}-`);
    const directory = cluster.directory ?? fs.mkdtempSync(prefix);
    if (cluster.directory === undefined) temporary = directory;
    services = new LocalServices(path.join(directory, "logs"), cluster.nodeFlags ?? [], (service, left) => {
      const again = [commandFrom(process.cwd()), "serve", service.role, ...service.args.map(quoted)].join(
        " ",
      );
      cluster.onExit(
        service,
        `${service.name} has exited; its log is ${service.log}\nStart it again: ${again}`,
      );
      if (left === 0) end(exitCodes.failed);
    });
    await Promise.race([cluster.start(services, directory), ended]);
    code = await ended;
    cluster.onStop();
  } catch (error) {
    const isHostError = (error as NodeJS.ErrnoException).syscall !== undefined;
    const fault = isHostError
      ? new CommandFault(
          "bad-configuration",
          `the data directory cannot be used: ${hostMessage(error as Error)}`,
        )
      : commandFaultOf(error);
    process.stderr.write(`${cluster.name}: ${fault.message}\n`);
    code = faultExitCode(fault);
  } finally {
    await services?.stop();
    if (temporary !== undefined) fs.rmSync(temporary, { recursive: true, force: true, maxRetries: 5 });
    interrupt.release();
  }
  // An interrupted startup would keep waiting for the servers that have just stopped.
  process.exit(code);
}
