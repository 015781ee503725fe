import type { ServiceWorld } from "../service.ts";

/**
 * The writes that all clients have observed. Checks that every write has its own zxid, and that written
 * values persist.
 */
export class WriteOrder {
  /** The last transaction that was acknowledged. */
  latest = 0;
  private readonly world: ServiceWorld;
  private readonly writers = new Map<number, string>();
  /** The data of each znode at each version. */
  private readonly values = new Map<string, string>();
  /** For each watch key, the transactions that changed it. */
  private readonly changes = new Map<string, number[]>();
  /** For a failed write, identified by its data: the zxid after which it must not take effect. */
  private readonly deadlines = new Map<string, number>();
  /** The highest version of each znode whose write was acknowledged. */
  private readonly versions = new Map<string, number>();

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  get size(): number {
    return this.writers.size;
  }

  fail(
    checker: string,
    message: string,
    explanation = "Clients cross-check the responses that they receive.",
  ): void {
    this.world.fail({ checker, kind: "safety", message, explanation });
  }

  /** @param after the last transaction that had been acknowledged when this one was requested. */
  wrote(by: string, zxid: number, after: number): void {
    const other = this.writers.get(zxid);
    if (other !== undefined)
      this.fail("writes-are-linearizable", `the writes of ${by} and ${other} both got transaction ${zxid}`);
    if (zxid <= after)
      this.fail("writes-are-linearizable", `${by} wrote transaction ${zxid} after ${after} was acknowledged`);
    this.writers.set(zxid, by);
    this.latest = Math.max(this.latest, zxid);
  }

  /** Records an acknowledged change to something that clients may watch. */
  changed(watchKey: string, zxid: number): void {
    const known = this.changes.get(watchKey) ?? [];
    known.push(zxid);
    this.changes.set(watchKey, known);
  }

  /** @returns an acknowledged change in the range (after, upTo]. */
  changeWithin(watchKey: string, after: number, upTo: number): number | undefined {
    return this.changes.get(watchKey)?.find((zxid) => zxid > after && zxid <= upTo);
  }

  /**
   * The write was refused, or its connection was lost. Either it has taken effect by `zxid`, or it never
   * will.
   */
  recordDeadline(data: string, zxid: number): void {
    this.deadlines.set(data, zxid);
  }

  /** A client wrote or read this version, which transaction `zxid` created. */
  value(
    by: string,
    path: string,
    { version, data, zxid }: { readonly version: number; readonly data: string; readonly zxid: number },
  ): void {
    if (zxid > (this.deadlines.get(data) ?? zxid))
      this.fail(
        "what-is-refused-never-happens",
        `${by} found "${data}" at ${path}, but that write should never have taken effect`,
      );
    const key = `${path} ${version}`;
    const known = this.values.get(key);
    if (known !== undefined && known !== data)
      this.fail(
        "one-value-a-version",
        `${by} saw "${data}" as version ${version} of ${path}, but another client saw "${known}"`,
      );
    this.values.set(key, data);
  }

  acknowledge(path: string, version: number): void {
    this.versions.set(path, Math.max(this.versions.get(path) ?? 0, version));
  }

  /** The lowest version that a client may see after a sync that it requests now. */
  versionOf(path: string): number {
    return this.versions.get(path) ?? 0;
  }
}
