/** What `generate.ts` stores and `released-data.test.ts` expects. Changing it requires new fixtures. */

const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}-${at}`);

export const znodes = {
  plain: { "/app": "root", "/app/empty": "", "/app/grüße": "ü".repeat(2_000) },
  /** Created, then set to each value in turn. */
  versioned: { path: "/app/versioned", values: numbered("value", 3) },
  sequential: { parent: "/queue", values: numbered("item", 3) },
  deleted: "/app/deleted",
  /** Only this user may read it. */
  secret: { path: "/app/secret", data: "classified", user: "ann:password" },
  /** From 5c70247. Only this SASL user may read it, and everyone may read its ACL. */
  sasl: { path: "/app/sasl", user: "bob" },
};

export const ledgerPassword = "secret";
/** `flushed` entries are in an entry log. `journaled` ones follow them, and the bookie was killed before it flushed those. */
export const ledgers = [
  { id: 1_001, digestType: "CRC32C", closed: true, flushed: numbered("flushed-a", 40), journaled: [] },
  { id: 1_002, digestType: "MAC", closed: true, flushed: [], journaled: numbered("journaled-b", 10) },
  {
    id: 1_003,
    digestType: "CRC32",
    closed: false,
    flushed: numbered("flushed-c", 10),
    journaled: numbered("journaled-c", 10),
  },
] as const;
export const deletedLedger = 1_004;

/** The records of each log segment; transaction ids count from 1. The proxy was killed during the last segment. */
export const streams = {
  orders: [numbered("order-a", 10), numbered("order-b", 10)],
  audit: [numbered("audit", 5)],
  empty: [],
};

export const topic = "orders";
/** Message bodies by queue. Each message has its body as its key. */
export const queues = [numbered("queue-0", 12), numbered("queue-1", 7)];
/** Committed offsets by consumer group and queue. */
export const positions = { billing: [5, 7], shipping: [12, 1] };

/**
 * From 5c70247. Each stage has a delayed message, a retry and a transaction in each state, whose bodies and ids
 * start with its name. The first stage is in the broker's snapshot and index files, the second only in its log.
 */
export const stages = ["checkpointed", "logged"];
export const transactionStates = ["committed", "rolled-back", "discarded", "undecided"];

/** From 5d4b7386. The entries of a plain log, which fill several small segments. */
export const logEntries = numbered("entry", 300).map((entry) => entry.padEnd(2_000, "."));

/** From 0.5. Commits of two events each, which alternate between two streams and fill several small segments. */
export const commits = numbered("commit", 300).map((id, at) => ({
  id,
  stream: `account-${at % 2}`,
  version: 2 * (Math.floor(at / 2) + 1),
  events: [{ amount: at }, { note: id.padEnd(2_000, ".") }],
}));

/** Commands before the program's snapshot, enough to fill several small segments, and commands after it. */
export const commands = { before: 300, after: 10, counters: 7 };

/** @param Program the class of the release that writes, or of the one that reads. */
// biome-ignore lint/suspicious/noExplicitAny: the class comes from another checkout
export function countersOf(Program: any): any {
  return new (class extends Program {
    readonly counts = this.map("counts");
    /** Commands that this process has executed; those in a snapshot are not among them. */
    executed = 0;

    check(command: unknown): unknown {
      return command;
    }

    execute({ name, add }: { readonly name: string; readonly add: number }): number {
      const sum = (this.counts.get(name) ?? 0) + add;
      this.counts.set(name, sum);
      this.executed += 1;
      return sum;
    }
  })();
}
