import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { nodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import type { State } from "../../../core/metadata/snapshot.ts";
import type { Member } from "../../../core/raft/members.ts";
import { makeDirectories, renameWhenFree, syncDirectory } from "../../platform/ports/directory.ts";
import { type DirectoryLock, lockDirectory } from "../../platform/ports/lock.ts";
import { isLockName } from "../../platform/ports/socket-lock.ts";
import { canonicalPath } from "../../platform/process/platform.ts";
import { namesIn } from "../../platform/process/read-file.ts";
import { logDirectory, ownDirectory, unfinishedImport } from "../../servers/metadata/data-directory.ts";
import { faultOf } from "../copy-log/open-to-read.ts";
import type { ApacheFiles } from "./apache-files.ts";
import type { Progress } from "./parse-file.ts";
import { writeServer } from "./write-server.ts";

/** The data directory that was written for a server. */
export interface ImportedServer {
  readonly id: number;
  readonly dataDir: string;
}

/**
 * Where an import goes: the data directory of a single server, or a directory with one for each server of an
 * ensemble. Everything is written under `unfinishedImport`, and moved into place when it is durable. A server
 * refuses to start beside that name.
 */
export class Destination {
  private readonly directory: string;
  private readonly staging: string;
  private readonly ids: readonly number[];
  private lock: DirectoryLock | undefined;
  /** Set while a commit is incomplete. The staging directory then keeps servers from starting empty. */
  private isCommitting = false;

  constructor(directory: string, ids: readonly number[]) {
    this.directory = path.resolve(directory);
    this.staging = path.join(this.directory, unfinishedImport);
    this.ids = ids;
  }

  private get isSingle(): boolean {
    return this.ids.length === 1;
  }

  get servers(): readonly ImportedServer[] {
    return this.ids.map((id) => ({ id, dataDir: this.dataDirOf(id, this.directory) }));
  }

  private dataDirOf(id: number, under: string): string {
    return this.isSingle ? under : path.join(under, `server.${id}`);
  }

  /** Changes nothing. @throws LogError unless the directory is new or empty, and outside the source. */
  async check(source: ApacheFiles): Promise<void> {
    await this.guarded(async () => {
      this.checkOutside(source);
      this.checkEmpty();
    });
  }

  /** After `check`: claims the directory, and discards an earlier import that was interrupted. @throws LogError. */
  async open(): Promise<void> {
    await this.guarded(async () => {
      makeDirectories(this.staging);
      this.lock = await lockDirectory(this.staging);
      this.checkEmpty();
      const staged = namesIn(this.staging).filter((name) => !isLockName(name));
      for (const name of staged) fs.rmSync(path.join(this.staging, name), { recursive: true });
    });
  }

  private checkOutside({ snapshots, logs }: ApacheFiles): void {
    let existing = this.directory;
    while (!fs.existsSync(existing)) existing = path.dirname(existing);
    if (!fs.statSync(existing).isDirectory()) throw refusal(`${existing} is not a directory`);
    const own = path.join(canonicalPath(this.directory), path.sep);
    for (const file of [...snapshots.slice(0, 1), ...logs.slice(0, 1)])
      if (own.startsWith(path.join(canonicalPath(path.dirname(file.path)), path.sep)))
        throw refusal(`${this.directory} is among ZooKeeper's own files, which are never changed`);
  }

  private checkEmpty(): void {
    const allowed = [unfinishedImport, "lost+found", ...(this.isSingle ? ["myid"] : [])];
    const other = namesIn(this.directory).find((name) => !allowed.includes(name));
    if (other !== undefined) throw refusal(`${this.directory} is not empty: it contains ${other}`);
    const myid = path.join(this.directory, "myid");
    if (fs.existsSync(myid) && Number(fs.readFileSync(myid, "latin1")) !== this.ids[0])
      throw new LogError(
        "wrong-directory",
        `${myid} does not contain ${this.ids[0]}. Set --servers to the id in that file`,
      );
  }

  async write(state: State, progress: Progress): Promise<void> {
    const cluster = randomBytes(16).toString("hex");
    // A member without an address is reached at the one in its server.N line.
    const memberOf = (id: number): Member => ({
      node: nodeId(`zk${id}`),
      address: "",
      directory: randomBytes(8).toString("hex"),
    });
    const byId = new Map(this.ids.map((id) => [id, memberOf(id)]));
    const members = [...byId.values()].sort((a, b) => (a.node < b.node ? -1 : 1));
    const timeMs = Date.now();
    await this.guarded(async () => {
      for (const [id, self] of byId) {
        const dataDir = this.dataDirOf(id, this.staging);
        const root = path.join(dataDir, ownDirectory);
        makeDirectories(root);
        fs.writeFileSync(path.join(dataDir, "myid"), `${id}\n`, { flush: true });
        await writeServer(state, { root, name: logDirectory, cluster, self, members, timeMs }, progress);
        syncDirectory(dataDir);
      }
    });
  }

  /** Moves what `write` wrote into place. Each rename publishes all the data of one server. */
  async commit(): Promise<void> {
    this.isCommitting = true;
    await this.guarded(async () => {
      const names = this.isSingle ? ["myid", ownDirectory] : this.ids.map((id) => this.dataDirOf(id, ""));
      for (const name of names)
        renameWhenFree(path.join(this.staging, name), path.join(this.directory, name));
      syncDirectory(this.directory);
    });
    this.isCommitting = false;
  }

  /** Removes whatever was not committed, unless a commit has failed. */
  async close(): Promise<void> {
    if (this.lock === undefined) return;
    await this.lock.release();
    if (this.isCommitting) return;
    fs.rmSync(this.staging, { recursive: true, force: true });
    syncDirectory(this.directory);
  }

  private async guarded(run: () => Promise<void>): Promise<void> {
    try {
      await run();
    } catch (cause) {
      const fault = faultOf(this.directory, cause as Error);
      if (fault instanceof LogError || !("syscall" in fault)) throw fault;
      const { code } = fault as NodeJS.ErrnoException;
      const kind = code === "ENOSPC" ? "disk-full" : code === "EIO" ? "disk-error" : "bad-configuration";
      throw new LogError(kind, `cannot write to ${this.directory}: ${fault.message}`, { cause });
    }
  }
}

function refusal(problem: string): LogError {
  return new LogError("wrong-directory", `${problem}. Set --to to a new or empty directory`);
}
