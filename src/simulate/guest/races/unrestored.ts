/**
 * Notices the state that the search can neither restore nor compare: in quorumlog's services, other than the jobs of
 * BullMQ, and in files. It would carry over from each run to the next, and so hide races or produce false ones.
 */
import { posix } from "node:path";
import { isWithin } from "../files/mounts.ts";
import type { Guest } from "../guest.ts";
import type { FileUse, StreamEnd } from "../net/interceptor.ts";
import type { RunState } from "../run/run-state.ts";
import { clientName } from "../run/timeline.ts";
import type { Gaps } from "./gaps.ts";
import { isNode, serviceHostsOf } from "./service.ts";

/** What `accept` calls it. */
export const stateNames = { quorumlog: "state in quorumlog", files: "state in files" } as const;

interface ChangedFile {
  readonly host: string;
  readonly path: string;
  /** Whether it was created since the last review. If it is deleted before the next, it was temporary. */
  isNew: boolean;
  /** Whether it has lost content that it had at a review. */
  isReplaced: boolean;
}

/** The write-ahead log of any server of quorumlog. */
const segment = /\/segment-\d{10}[^/]*$/;
const neverState = /\/node_modules\/|^\/(dev|proc)\//;
/** Loggers check the size of such files and rotate them, so they count only if their content is read. */
const log = /[./]logs?(\.[^/]*)?$/;

export class Unrestored {
  /** By the name for `accept`, the first example. */
  readonly found: Map<string, string> = new Map();
  /** Set from the start of the search. */
  isWatching = false;
  /** Whether a host is starting again. What it then does with its files is no effect of a request. */
  isStarting: () => boolean = () => false;
  private readonly run: RunState;
  private readonly isDatabase: (host: string, path: string) => boolean;
  private readonly services: ReadonlySet<string>;
  /** The processes in which `openJobs` is running, once for each call. They talk to their nodes only then. */
  private readonly opening: Guest[] = [];
  /** These four have a host and a path as their keys. */
  private readonly jobDirectories = new Set<string>();
  private readonly changed = new Map<string, ChangedFile>();
  private readonly read = new Set<string>();
  private idle: ReadonlySet<string> = new Set();
  /** The first file that requests have written, but that seems to be only output. */
  private output: string | undefined;

  constructor(run: RunState, isDatabase: (host: string, path: string) => boolean) {
    this.run = run;
    this.isDatabase = isDatabase;
    this.services = new Set(serviceHostsOf(run).map(({ name }) => name));
  }

  /** @returns the function to call when `openJobs` has ended. */
  openingJobs(guest: Guest, directory: string | undefined): () => void {
    if (directory !== undefined)
      this.jobDirectories.add(`${guest.host.name}:${posix.resolve(guest.cwd, directory)}`);
    this.opening.push(guest);
    return () => void this.opening.splice(this.opening.indexOf(guest), 1);
  }

  /** A host sends something other than an HTTP/1 request on a connection that it has opened. */
  noteTraffic({ host, peer }: StreamEnd): void {
    if (!this.isWatching || !this.services.has(host) || peer === clientName) return;
    // The metadata servers have no plan.
    const plan = this.run.plan.hosts.find(({ name }) => name === peer);
    if (plan === undefined ? !this.run.peers.has(peer) : !isNode(plan)) return;
    if (!this.opening.some((guest) => guest.alive && guest.host.name === host))
      this.found.getOrInsert(stateNames.quorumlog, `what ${host} keeps in quorumlog on ${peer}`);
  }

  noteFile(host: string, path: string, use: FileUse): void {
    if (!this.isWatching || !this.services.has(host) || this.isStarting() || neverState.test(path)) return;
    const key = `${host}:${path}`;
    if (use === "read" || (use === "find" && !log.test(path))) this.read.add(key);
    if (use === "read" || use === "find") return;
    if (this.jobDirectories.values().some((directory) => isWithin(key, directory))) return;
    const file = this.changed.getOrInsert(key, { host, path, isNew: use === "create", isReplaced: false });
    if (file.isNew && use === "delete") {
      this.changed.delete(key);
      this.read.delete(key);
    } else file.isReplaced ||= !file.isNew && use !== "append";
  }

  /** Call it after the idle service has been watched. The files that it writes, such as a heartbeat, count only if read. */
  noteIdle(): void {
    this.idle = new Set(this.changed.keys());
    this.changed.clear();
    this.read.clear();
  }

  /** Call it when no request is running. */
  review(): void {
    const logs = new Set([...this.changed.keys()].filter((key) => segment.test(key)).map(posix.dirname));
    for (const [key, file] of this.changed) {
      const { host, path, isReplaced } = file;
      file.isNew = false;
      if (this.isDatabase(host, path) || (log.test(path) && !this.read.has(key))) continue;
      const subject = `the file ${path} on ${host}`;
      const isRead = this.read.has(key) || this.read.has(posix.dirname(key));
      if (logs.has(posix.dirname(key)))
        this.found.getOrInsert(
          stateNames.quorumlog,
          `what quorumlog keeps in ${posix.dirname(path)} on ${host}`,
        );
      else if (isRead || (isReplaced && !this.idle.has(key)))
        this.found.getOrInsert(stateNames.files, subject);
      else this.output ??= subject;
    }
  }

  addGapsTo(gaps: Gaps): void {
    for (const [name, subject] of this.found) gaps.add(subject, reasons[name] ?? "");
    if (this.output !== undefined && this.found.size === 0)
      gaps.add(this.output, "The service writes it, but files are not compared.");
  }
}

const consequence =
  "Races on such state cannot be found, and it carries over from one run to the next, which can cause false findings.";
const reasons: Readonly<Record<string, string>> = {
  [stateNames.quorumlog]: `The search does not restore or compare what quorumlog stores, except for the jobs of quorumlog/bullmq. ${consequence} Test it with \`simulate\` and an invariant.`,
  [stateNames.files]: `The search does not restore or compare files. ${consequence} Keep that state in a database, or test it with \`simulate\` and an invariant.`,
};
