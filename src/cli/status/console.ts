import { createSecureContext } from "node:tls";
import { Command } from "commander";
import { LogError } from "../../core/base/errors.ts";
import { type ConsoleOptions, ConsoleServer } from "../../operate/console/console-server.ts";
import { isLoopback } from "../../prod/platform/process/address.ts";
import { commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { defaultConsolePort } from "../../prod/platform/process/defaults.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { readSmallFile, whyUnreadable } from "../../prod/platform/process/read-file.ts";
import { readWatched } from "../../prod/platform/process/watched-files.ts";
import { readUsers } from "../../prod/platform/tls/jaas.ts";
import { matching, runCommander, wholeNumber } from "../command/commander.ts";
import { faultExitCode, faultReport } from "../command/fault.ts";
import { Interrupt } from "../command/interrupt.ts";
import { sourcesOf, withSourceOptions } from "./sources.ts";

interface Values {
  readonly host: string;
  readonly port: number;
  readonly httpsCert?: string;
  readonly httpsKey?: string;
  readonly users?: string;
  readonly json?: boolean;
}

const name = "quorumlog console";
const pemBytesMax = 1_024 * 1_024;
const closeMsMax = 500;

const closing = `
The console finds the cluster as "quorumlog status" does. Every visitor sees what the console's credentials may read.
If it has credentials and no --users, only the URL that it prints opens it.

Exit codes: 0 stopped by Ctrl-C or SIGTERM, 64 usage, 69 the port is in use, 78 bad configuration.`;

export function consoleProgram(): Command {
  const host = matching(/^[\w.:%-]{1,253}$/, "a host name or an IP address");
  const program = new Command(name)
    .description("Serve a read-only web page with the state and the data of a cluster, until Ctrl-C.")
    .option("--host <address>", "listen here; any but loopback needs HTTPS and --users", host, "127.0.0.1")
    .option("--port <n>", "listen on this port; 0 for any", wholeNumber(0, 65_535), defaultConsolePort)
    .option("--https-cert <file>", "serve HTTPS with this PEM certificate")
    .option("--https-key <file>", "its private key")
    .option("--users <file>", "require a login of a user in this JAAS file")
    .option("--json", "print the URL as JSON");
  return withSourceOptions(program, "1s").addHelpText("after", closing);
}

/** `quorumlog console`. Exits the process once it has stopped. @returns the exit code if it did not start. */
export async function consoleCommand(args: readonly string[]): Promise<number> {
  const program = consoleProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const values = program.opts<Values>();
  const { host, port, json = false } = values;
  const stopped = new Promise<void>((resolve) => new Interrupt().onRequest(resolve));
  let server: ConsoleServer | undefined;
  let exitCode: number = exitCodes.ok;
  try {
    server = new ConsoleServer({ ...protectionOf(values), sources: sourcesOf(program) });
    const url = await server.listen(host, port);
    process.stdout.write(
      json ? `${JSON.stringify({ url })}\n` : `The console is at ${url}\nCtrl-C stops it.\n`,
    );
    await stopped;
  } catch (error) {
    const fault = commandFaultOf(error);
    process.stderr.write(faultReport(name, fault, json));
    exitCode = faultExitCode(fault);
  }
  // A connection to a paused server must not keep the process alive.
  setTimeout(() => process.exit(exitCode), closeMsMax).unref();
  void server?.close();
  return exitCode;
}

const refuse = (text: string): LogError => new LogError("bad-configuration", text);

/** @throws LogError bad-configuration. */
function protectionOf({ host, httpsCert, httpsKey, users }: Values): Omit<ConsoleOptions, "sources"> {
  if ((httpsCert === undefined) !== (httpsKey === undefined))
    throw refuse("--https-cert and --https-key must be given together.");
  if (!isLoopback(host) && (httpsCert === undefined || users === undefined))
    throw refuse(
      `Refusing to listen on ${host} without encryption and a login.\nPass --https-cert, --https-key and --users, or reach the console through an SSH tunnel.`,
    );
  const https =
    httpsCert === undefined || httpsKey === undefined
      ? undefined
      : readWatched({ httpsCert, httpsKey }, () => readKeyPair(httpsCert, httpsKey));
  return { https, users: users === undefined ? undefined : readUsers(users, "Server") };
}

function readKeyPair(certFile: string, keyFile: string): NonNullable<ConsoleOptions["https"]> {
  const read = (flag: string, file: string): string => {
    try {
      return readSmallFile(file, pemBytesMax).toString();
    } catch (error) {
      throw refuse(`${flag} is ${JSON.stringify(file)}: ${whyUnreadable(error as Error)}`);
    }
  };
  const https = { cert: read("--https-cert", certFile), key: read("--https-key", keyFile) };
  try {
    if (https.cert.trim() === "" || https.key.trim() === "") throw new Error("a file is empty");
    createSecureContext(https);
  } catch (error) {
    throw refuse(
      `--https-cert and --https-key are not a PEM certificate and its key: ${(error as Error).message}`,
    );
  }
  return https;
}
