import { fork } from "node:child_process";
import type { Load, System, Turn } from "../compare/system.ts";
import { dledger } from "../peers/dledger.ts";
import { etcd } from "../peers/etcd.ts";
import { nats } from "../peers/nats.ts";
import { floor } from "../peers/one-append.ts";
import { quorumlog } from "../peers/quorumlog.ts";

export const systemNames = [
  "quorumlog",
  "nats-always",
  "nats",
  "floor",
  "floor-inline",
  "etcd",
  "dledger",
] as const;

/** Identifies a system in a form that can be sent to another process. */
export interface Choice {
  readonly name: (typeof systemNames)[number];
  readonly natsServer?: string | undefined;
  readonly dledgerSources?: string | undefined;
}

export function systemOf({ name, natsServer, dledgerSources }: Choice): System {
  switch (name) {
    case "quorumlog":
      return quorumlog;
    case "nats-always":
    case "nats":
      return nats({ program: natsServer, always: name === "nats-always" });
    case "floor":
      return floor("pool");
    case "floor-inline":
      return floor("inline");
    case "etcd":
      return etcd;
    case "dledger":
      return dledger(dledgerSources);
  }
}

export interface ColdRequest {
  readonly choice: Choice;
  readonly directory: string;
  readonly load: Load;
  readonly seconds: number;
}

export type ColdResponse = { readonly version: string; readonly turn: Turn } | { readonly error: string };

/** The same system with new servers and a new client process for every turn, and without a warm-up. */
export function coldSystemOf(choice: Choice): System {
  const start: System["start"] = async (directory) => {
    const running = {
      version: "",
      drive: async (load: Load, seconds: number): Promise<Turn> => {
        const response = await inNewProcess({ choice, directory, load, seconds });
        if ("error" in response) throw new Error(response.error);
        running.version = response.version;
        return response.turn;
      },
      stop: async () => undefined,
    };
    return running;
  };
  return { ...systemOf(choice), warmUp: "cold", isBusyWhenIdle: false, start };
}

function inNewProcess(request: ColdRequest): Promise<ColdResponse> {
  const child = fork(new URL("cold-turn.js", import.meta.url), [JSON.stringify(request)], { detached: true });
  // The child and its servers form a process group, which must be gone before the directory is removed.
  const killAll = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
    } catch {
      // They have exited already.
    }
  };
  process.prependListener("exit", killAll);
  child.once("exit", () => process.off("exit", killAll));
  let response: ColdResponse = { error: "the client process exited without a result" };
  child.once("message", (message: ColdResponse) => {
    response = message;
    child.disconnect();
  });
  return new Promise((resolve) => child.once("exit", () => resolve(response)));
}
