import { randomInt } from "node:crypto";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import type { BackupReader } from "../../core/backup/backup-reader.ts";
import { BackupFault } from "../../core/backup/fault.ts";
import type { LedgerContents, Manifest } from "../../core/backup/manifest.ts";
import { nodeId } from "../../core/base/brand.ts";
import { LogError } from "../../core/base/errors.ts";
import { commandAccess, setCommandAccess } from "../clients/common/command-access.ts";
import { resetLedgers, restoreLedgers } from "../maintenance/backup/cluster-target.ts";
import type { LogItem } from "../maintenance/backup/log-backup.ts";
import { restoreLog } from "../maintenance/backup/log-restore.ts";
import { restoreValues } from "../maintenance/backup/values-backup.ts";
import { zkTimeoutMs } from "../platform/process/defaults.ts";
import { type Host, metadataOn, portCount, thisMachineOnly } from "../platform/process/hosts.ts";
import { namesIn } from "../platform/process/read-file.ts";
import { makeLoginFiles } from "../platform/tls/login-files.ts";
import { makeLogger } from "../runtime/logging/logging.ts";
import { type EmbeddedServer, embed } from "../servers/one-machine/embedded-server.ts";
import type { LocalServer } from "../servers/one-machine/local-server.ts";
import { isFree } from "../servers/one-machine/ports.ts";
import { valuesFileIn } from "../servers/one-machine/server-settings.ts";
import { serviceNames } from "../servers/one-machine/services.ts";
import type { PartName } from "./host-backup.ts";
import { loadHostConfig } from "./host-config.ts";
import { claimDirectory, directoryError } from "./host-directory.ts";
import { nodeIdOf, planOf, prepareDirectory, standInBookies, withSettings } from "./host-plan.ts";
import { hasHostRecord, readHostRecord, recordName, writeHostRecord } from "./host-record.ts";

export interface HostRestore {
  readonly directory: string;
  readonly parts: readonly PartName[];
  /** Opens the chosen generation of a part. */
  open<T>(part: PartName, use: (backup: BackupReader) => Promise<T>): Promise<T>;
  readonly timeoutMs: number;
  readonly ignoresAcls: boolean;
  /** The JAAS file of the command's login. */
  readonly loginFile: string | undefined;
  restored(part: PartName, manifest: Manifest): Promise<void>;
}

/** Longer than the restored sessions of the bookies last. */
const waitMsMin = 60_000;
/** Below the ephemeral ports of every system. */
const [scratchPortMin, scratchPortMax] = [10_000, 30_000];
const restoredNames = [
  "log",
  "events",
  "jobs",
  "metadata",
  "broker",
  "name-server",
  "bookie-1",
  ...standInBookies,
];

/**
 * Fills an empty directory with the data of a single host, which may then start alone or as the first of three.
 * @throws BackupFault, LogError.
 */
export async function restoreHost(restore: HostRestore): Promise<void> {
  const directory = path.resolve(restore.directory);
  const isResumed = hasHostRecord(directory) && readHostRecord(directory).isRestoring;
  const found = namesIn(directory).find((name) => name === recordName || restoredNames.includes(name));
  if (found !== undefined && !isResumed)
    throw new BackupFault("not-empty", `${directory} already has ${found}: restore into an empty directory`);
  const release = await claimDirectory(directory);
  try {
    const record = { hosts: [thisMachineOnly], self: 0, services: serviceNames };
    writeHostRecord(directory, { ...record, isRestoring: true });
    // Only an earlier attempt can have written them.
    for (const name of restoredNames) fs.rmSync(path.join(directory, name), { recursive: true, force: true });
    for (const part of restore.parts) {
      const manifest = await restore.open(part, async (backup) => {
        const { contents } = backup.manifest;
        if (contents.kind === "ledgers") await restoreStreams(directory, backup, contents, restore);
        else if (contents.kind === "values") await restoreValues(backup, valuesFileIn(directory));
        else {
          const id = nodeId(nodeIdOf(part === "metadata" ? part : "log", 0));
          await restoreLog(backup as BackupReader<LogItem>, path.join(directory, part), id);
        }
        return backup.manifest;
      });
      await restore.restored(part, manifest);
    }
    writeHostRecord(directory, { ...record, isRestoring: false });
  } catch (error) {
    throw directoryError(directory, error);
  } finally {
    await release();
  }
}

/** Ledgers are restored through servers, so this runs the metadata server and the bookies on spare loopback ports. */
async function restoreStreams(
  directory: string,
  backup: BackupReader,
  contents: LedgerContents,
  { timeoutMs, ignoresAcls, loginFile }: HostRestore,
): Promise<void> {
  const hosts = [await scratchHost()];
  const flags = [{ key: "dataDir", value: directory, origin: "flag --data" }];
  const config = { ...loadHostConfig({ flags }), hosts, self: 0, services: ["metadata", "streams"] as const };
  const access = commandAccess();
  const scratch = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-restore-"));
  const running: EmbeddedServer[] = [];
  try {
    prepareDirectory(config);
    const login = access.login && loginFile && loginSettings(scratch, loginFile, access.login.user);
    const start = async (role: "metadata" | "bookie"): Promise<void> => {
      const more = !login ? {} : role === "metadata" ? login.server : login.client(access.zkEnableSecurity);
      for (const plan of planOf(config).filter((one: LocalServer) => one.role === role)) {
        const { server } = await embed(withSettings(plan, more), {
          directory: scratch,
          logger: makeLogger("error", 2),
        });
        running.push(server);
        await server.start();
      }
    };
    setCommandAccess({ ...access, tls: undefined, clusterTls: "none" });
    const target = {
      metadata: metadataOn(hosts),
      namespaceServers: metadataOn(hosts),
      root: contents.root,
      zkTimeoutMs,
      timeoutMs: Math.max(timeoutMs, waitMsMin),
      ignoresAcls,
    };
    await start("metadata");
    await resetLedgers(backup, contents, target);
    await start("bookie");
    await restoreLedgers(backup, contents, target);
  } finally {
    for (const server of running.toReversed()) await server.stop();
    setCommandAccess(access);
    fs.rmSync(scratch, { recursive: true, force: true });
  }
}

function loginSettings(scratch: string, loginFile: string, user: string) {
  fs.copyFileSync(loginFile, path.join(scratch, "login.jaas"));
  const { server, client } = makeLoginFiles(scratch, user);
  return {
    server: { "java.security.auth.login.config": server },
    client: (isProtected: boolean) => ({ zkLoginFile: client, zkEnableSecurity: String(isProtected) }),
  };
}

async function scratchHost(): Promise<Host> {
  const attemptsMax = 100;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const basePort = randomInt(scratchPortMin, scratchPortMax);
    const ports = Array.from({ length: portCount }, (_, n) => isFree(basePort + n));
    if ((await Promise.all(ports)).every(Boolean)) return { ...thisMachineOnly, basePort };
  }
  throw new LogError("unavailable", "cannot listen on 127.0.0.1, which the restore of the streams needs");
}
