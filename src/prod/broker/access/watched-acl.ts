import * as fs from "node:fs";
import type { Logger } from "pino";
import { LogError } from "../../../core/base/errors.ts";
import { BrokerAcl } from "../../../core/broker/access/acl.ts";
import type { MetricRegistry } from "../../metrics/metric-registry.ts";
import { readAclFile } from "./acl-file.ts";
import type { AclSettings } from "./acl-settings.ts";
import { hmac } from "./hmac.ts";

const pollIntervalMs = 500;

/** Access control that follows its file, and keeps the last valid version. */
export class WatchedAcl {
  readonly control: BrokerAcl;
  private readonly file: string;
  private readonly logger: Logger;
  private timer: NodeJS.Timeout | undefined;
  /** The file's version at the previous poll, and when it was last read. */
  private seen = "";
  private loaded = "";
  private isValid = true;

  constructor({ file, initial }: AclSettings, logger: Logger) {
    this.control = new BrokerAcl(initial(), hmac);
    this.file = file;
    this.logger = logger;
  }

  /** Polls, because file events miss a replaced symbolic link, as in a Kubernetes secret. */
  start(): void {
    this.timer = setInterval(() => void this.poll(), pollIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.timer);
  }

  async poll(): Promise<void> {
    const version = await fs.promises.stat(this.file).then(
      ({ ino, size, mtimeMs, ctimeMs }) => `${ino} ${size} ${mtimeMs} ${ctimeMs}`,
      () => "missing",
    );
    // A file that is still being written may lack its DENY entries, so wait until it stays the same.
    const isSettled = version === this.seen;
    this.seen = version;
    if (!isSettled || version === this.loaded) return;
    this.loaded = version;
    try {
      this.control.acl = readAclFile(this.file);
      this.isValid = true;
      this.logger.info(`loaded ${this.file}; accounts: ${this.control.acl.accounts.size}`);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      this.isValid = false;
      this.logger.error(`${error.message}. The last valid version stays in force.`);
    }
  }

  defineMetrics(registry: MetricRegistry): void {
    registry.value("quorumlog_acl_file_valid", () => Number(this.isValid));
    registry.collect("quorumlog_acl_refusals_total", (add) => {
      for (const [reason, count] of Object.entries(this.control.refused)) add(count, { reason });
    });
  }
}
