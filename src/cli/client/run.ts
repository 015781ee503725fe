import { setMaxListeners } from "node:events";
import * as net from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { splitAddress } from "../../prod/platform/process/address.ts";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { type ClientValues, type TlsRequest, tlsOf } from "../command/client-options.ts";
import { confirm } from "../command/confirm.ts";
import { faultExitCode, faultReport } from "../command/fault.ts";
import { Interrupt } from "../command/interrupt.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { exitIfOutputStalls, write } from "../log/log-output.ts";
import { applyClusterOptions } from "./cluster-options.ts";

const probeIntervalMs = 200;
/** How long a failed command lets its connections close before it exits anyway. */
const lingerMsMax = 1_000;

export const exitCodesHelp = `
Exit codes: 0 done, 1 refused or not found, 64 usage, 66 the input cannot be read, 69 the service cannot be reached,
70 internal error, 74 the output cannot be written, 75 timeout or unknown outcome, 78 bad configuration,
130 interrupted, 143 terminated.`;

/** One run of a client command: its common options, its time limit and its output. */
export class ClientRun {
  readonly json: boolean;
  readonly timeoutMs: number;
  readonly tls: TlsRequest | undefined;
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  private readonly isConfirmed: boolean;

  constructor(command: Command, signal: AbortSignal) {
    const values = command.opts<ClientValues & { yes?: boolean }>();
    this.json = values.json ?? false;
    this.timeoutMs = values.timeout;
    this.tls = tlsOf(values, command);
    this.signal = signal;
    this.isConfirmed = values.yes ?? false;
  }

  /** The options for a call of one of the library's clients. */
  get options(): { readonly timeoutMs: number; readonly signal: AbortSignal } {
    return { timeoutMs: this.timeoutMs, signal: this.signal };
  }

  /** Prints one result: `value` with `--json`, otherwise `text`. */
  print(value: object, text: string): Promise<void> {
    return write(`${this.json ? JSON.stringify(value) : text}\n`);
  }

  /** Applies Ctrl-C and the time limit to work that has neither. @param timeoutMs Infinity for no limit. */
  limit<T>(effect: "reads" | "writes", work: Promise<T>, timeoutMs: number = this.timeoutMs): Promise<T> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        clearTimeout(timer);
        this.signal.removeEventListener("abort", cancel);
      };
      const fail = (code: string, message: string): void => {
        end();
        reject(new CommandFault(code, message, effect === "writes" ? "unknown" : "later"));
      };
      const cancel = (): void => fail("cancelled", "interrupted");
      const expire = (): void => fail("timeout", `no result within ${timeoutMs} ms (--timeout)`);
      const timer = Number.isFinite(timeoutMs) ? setTimeout(expire, timeoutMs) : undefined;
      this.signal.addEventListener("abort", cancel);
      work.then(resolve, reject).finally(end);
      if (this.signal.aborted) cancel();
    });
  }

  /** Asks before a destructive step, unless `--yes` was given. @throws CommandFault, UsageError. */
  async confirm(question: string): Promise<void> {
    if (this.isConfirmed) return;
    const answer = confirm(question, "--yes", process.stderr);
    if (!(await this.limit("reads", answer, Number.POSITIVE_INFINITY)))
      throw new CommandFault("declined", "Nothing was changed.");
  }

  /**
   * Waits until one of the servers accepts connections, so that a missing service is not reported as a timeout.
   * @returns that server. @throws CommandFault unavailable.
   */
  async reach(addresses: readonly string[], what: string, flag: string): Promise<string> {
    const done = new AbortController();
    const { signal } = done;
    setMaxListeners(0, signal);
    const probe = async (address: string): Promise<string> => {
      while (!(await accepts(address, signal))) await pause(probeIntervalMs, undefined, { signal });
      return address;
    };
    const where = `${what} at ${addresses.join(", ")}`;
    try {
      return await withSlowNotice(
        () => `no ${where} yet; waiting for up to ${this.timeoutMs / 1_000} s (--timeout)`,
        () => this.limit("reads", Promise.any(addresses.map(probe))),
      );
    } catch (error) {
      if (this.signal.aborted) throw error;
      const text = `no ${where} can be reached\nIs it running (quorumlog dev), and is ${flag} right?`;
      throw new CommandFault("unavailable", text, "later");
    } finally {
      done.abort();
    }
  }
}

function accepts(address: string, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const { host, port } = splitAddress(address);
    const socket = net.connect({ host, port });
    const end = (isOpen: boolean): void => {
      signal.removeEventListener("abort", fail);
      socket.destroy();
      resolve(isOpen);
    };
    const fail = (): void => end(false);
    signal.addEventListener("abort", fail);
    socket.once("connect", () => end(true)).on("error", fail);
  });
}

/** Runs the action of a client command, and reports its errors. @returns the exit code. */
export async function runClient(command: Command, work: (run: ClientRun) => Promise<void>): Promise<number> {
  const name = `${command.parent?.name() ?? ""} ${command.name()}`.trim();
  const abort = new AbortController();
  // Each request in flight listens for Ctrl-C.
  setMaxListeners(0, abort.signal);
  const run = new ClientRun(command, abort.signal);
  const interrupt = new Interrupt();
  const exitSoon = (code: number): number => {
    // An abandoned request, an open prompt or a stalled reader of the output must not keep the process alive.
    setTimeout(() => process.exit(code), lingerMsMax).unref();
    return code;
  };
  interrupt.onRequest(() => {
    abort.abort();
    exitIfOutputStalls(interrupt.exitCode);
  });
  try {
    applyClusterOptions(command, run.tls);
    await work(run);
    return exitCodes.ok;
  } catch (error) {
    if (error instanceof UsageError) {
      process.stderr.write(`${name}: ${error.message}\n`);
      return exitCodes.usage;
    }
    const fault = commandFaultOf(error);
    // After Ctrl-C, only an effect that the user cannot know about needs a report.
    if (!interrupt.requested || fault.retry === "unknown")
      process.stderr.write(faultReport(name, fault, run.json));
    // Let a slow reader receive what was printed before the failure.
    if (!interrupt.requested) await new Promise((resolve) => process.stdout.write("", resolve));
    return exitSoon(interrupt.requested ? interrupt.exitCode : faultExitCode(fault));
  } finally {
    interrupt.release();
  }
}
