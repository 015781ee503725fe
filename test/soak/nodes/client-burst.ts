import type { OtherBuild } from "#harness/other-build";

/** Together they exceed the requests that a bookie takes from one connection at a time. */
const ledgerCount = 2;
const writeCount = 10_000;
const writeBytes = 1_024;

export interface BurstResult {
  readonly service: string;
  readonly acknowledged: number;
  /** Acknowledged writes that are missing, duplicated or out of order. */
  readonly lost: number;
}

const numbers = Array.from({ length: writeCount }, (_, n) => n);

/** Makes all appends at once, and compares the acknowledged ones with what is read back. */
async function burst(
  service: string,
  append: (data: string) => Promise<unknown>,
  read: () => Promise<AsyncIterable<{ readonly data: Uint8Array }>>,
): Promise<BurstResult> {
  const results = await Promise.allSettled(numbers.map((n) => append(`${n}`.padEnd(writeBytes, "."))));
  const isAcknowledged = (n: number): boolean => results[n]?.status === "fulfilled";
  const stored: number[] = [];
  for await (const { data } of await read()) stored.push(Number.parseInt(Buffer.from(data).toString(), 10));
  const [expected, found] = [numbers.filter(isAcknowledged), stored.filter(isAcknowledged)];
  const misplaced = expected.filter((n, at) => found[at] !== n).length;
  return {
    service,
    acknowledged: expected.length,
    lost: misplaced + Math.max(0, found.length - expected.length),
  };
}

/** Overloads the bookies and a write proxy with the clients of a release, which send everything at once. */
export async function burstWithClients(
  { LedgerClient, StreamClient }: OtherBuild["clients"],
  cluster: { readonly zkServers: string; readonly ledgersRoot: string; readonly namespace: string },
): Promise<readonly BurstResult[]> {
  const ledgers = new LedgerClient({ zkServers: cluster.zkServers, ledgersRoot: cluster.ledgersRoot });
  const streams = new StreamClient({ namespace: cluster.namespace });
  try {
    await streams.create("burst");
    const handles = await Promise.all(Array.from({ length: ledgerCount }, () => ledgers.create()));
    return await Promise.all([
      ...handles.map((ledger) =>
        burst(
          "ledger burst",
          (data) => ledger.append(data),
          async () => (await ledgers.open(ledger.ledgerId)).read(),
        ),
      ),
      burst(
        "stream burst",
        (data) => streams.append("burst", data),
        async () => streams.tail("burst", { follow: false }),
      ),
    ]);
  } finally {
    await Promise.all([ledgers.close(), streams.close()]);
  }
}
