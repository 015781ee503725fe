import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "#core/base/errors";
import { exitCodeOf } from "#prod/platform/process/exit-codes";
import type { Environment } from "#prod/runtime/config/environment";
import type { Machine } from "#prod/runtime/config/machine";
import { loadBookieSettings } from "#prod/servers/bookie/bookie-config";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { loadGrpcProxySettings, loadNameServerSettings } from "#prod/servers/broker/port-config";
import { loadZookeeperConfig } from "#prod/servers/metadata/zookeeper-config";
import { loadProxySettings } from "#prod/servers/write-proxy/proxy-config";
import { durablePath } from "../../support/temporary-directory.ts";

export type Server = "metadata" | "bookie" | "proxy" | "broker" | "nameServer" | "endpoint";

/** Loads configuration files on a machine whose home and /tmp are below a directory of the test's. */
export class ConfigBench {
  readonly root = fs.mkdtempSync(durablePath("keys"));
  readonly file = path.join(this.root, "server.conf");
  readonly home = path.join(this.root, "home");
  readonly temporary = path.join(this.root, "tmp");
  environment: Environment = {};

  /** The minimum configuration of each server. */
  private readonly base: { readonly [server in Server]?: readonly string[] } = {
    metadata: [`dataDir=${this.root}/zk`],
    bookie: [
      "advertisedAddress=127.0.0.1",
      `journalDirectory=${this.root}/j`,
      `ledgerDirectories=${this.root}/l`,
    ],
    broker: [`storePathRootDir=${this.root}/store`],
  };

  /** `lines` come first in the file, and replace the base's lines for the same keys. */
  load(server: Server, ...lines: readonly string[]) {
    const isSet = (base: string) => lines.some((line) => line.split("=")[0] === base.split("=")[0]);
    return this.loadOnly(server, ...lines, ...(this.base[server] ?? []).filter((line) => !isSet(line)));
  }

  loadOnly(server: Server, ...lines: readonly string[]) {
    const { file, environment } = this;
    const machine: Machine = { environment, home: this.home, temporary: this.temporary };
    fs.writeFileSync(file, lines.join("\n"));
    return {
      metadata: () => loadZookeeperConfig(file, environment),
      bookie: () => loadBookieSettings(file, false, machine),
      proxy: () => loadProxySettings(file, environment),
      broker: () => loadBrokerSettings(file, machine),
      nameServer: () => loadNameServerSettings(file, environment),
      endpoint: () => loadGrpcProxySettings(file, environment),
    }[server]();
  }

  write(file: string, contents: string | Uint8Array = ""): void {
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, contents);
  }

  dispose(): void {
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}

/** The message of a refusal with exit code 78, or `accepted`. */
export function refusal(load: () => unknown): string {
  try {
    load();
    return "accepted";
  } catch (error) {
    if (error instanceof LogError && exitCodeOf(error) === 78) return error.message;
    throw error;
  }
}
