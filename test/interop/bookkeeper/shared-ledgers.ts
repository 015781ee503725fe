import { expect } from "chai";
import { LedgerClient } from "quorumlog";
import type { ApacheDriver } from "#harness/servers/apache-driver";

const password = "secret";
const small = Array.from({ length: 30 }, (_, n) => `${n}`.padEnd(10, "."));
const large = Array.from({ length: 3 }, (_, n) => `${30 + n}`.padEnd(1_000_000, "."));

interface Bookies {
  readonly apache: ApacheDriver;
  readonly servers: string;
  readonly ledgersRoot: string;
}

/** Tests of our client together with Apache BookKeeper's, on either kind of bookie. */
export function sharesLedgers(bookies: () => Bookies): void {
  let client: LedgerClient;
  let apache: ApacheDriver;
  let uri = "";
  before(() => {
    const { servers, ledgersRoot } = bookies();
    apache = bookies().apache;
    client = new LedgerClient({ zkServers: servers, ledgersRoot });
    uri = `zk+hierarchical://${servers}${ledgersRoot}`;
  });
  after(() => client?.close());

  const readHere = async (id: bigint, recover = true): Promise<readonly string[]> => {
    const ledger = await client.open(id, { password, recover });
    const read: string[] = [];
    for await (const { data } of ledger.read()) read.push(Buffer.from(data).toString());
    return read;
  };
  const readThere = async (id: bigint, digest: string, recover = true): Promise<readonly string[]> => {
    const read = await apache.run<readonly string[]>("read-ledger", uri, id, digest, recover);
    return read.map((data) => Buffer.from(data, "base64").toString());
  };

  for (const digestType of ["CRC32C", "CRC32", "MAC", "DUMMY"] as const)
    it(`each client reads the other's ledger with digest ${digestType}`, async () => {
      const all = digestType === "CRC32C" ? [...small, ...large] : small;
      const theirs = BigInt(await apache.run<string>("create-ledger", "l", uri, digestType));
      await apache.run("append", "l", 0, small.length, 10);
      if (all !== small) await apache.run("append", "l", small.length, large.length, 1_000_000);
      await apache.run("close-ledger", "l");
      expect(await readHere(theirs)).to.deep.equal(all);

      const ours = await client.create({ password, digestType });
      await Promise.all(all.map((data) => ours.append(data)));
      await ours.close();
      expect(await readThere(ours.ledgerId, digestType)).to.deep.equal(all);
    });

  it("each client closes a ledger that the other left open, with all its entries, and fences the writer", async () => {
    const theirs = BigInt(await apache.run<string>("create-ledger", "open", uri, "CRC32C"));
    await apache.run("append", "open", 0, small.length, 10);
    expect(await readHere(theirs)).to.deep.equal(small);
    const refused = await apache.run("append", "open", 99, 1, 0).catch((error: Error) => error.message);
    expect(refused).to.contain("LedgerFenced");

    const ours = await client.create({ password });
    await Promise.all(small.map((data) => ours.append(data)));
    expect(await readThere(ours.ledgerId, "CRC32C")).to.deep.equal(small);
    const fault = await ours.append("late").catch((error: unknown) => error);
    expect(fault).to.include({ code: "ledger-fenced" });
  });

  it("each client follows a ledger that the other is still writing", async () => {
    const theirs = BigInt(await apache.run<string>("create-ledger", "growing", uri, "CRC32C"));
    await apache.run("append", "growing", 0, 5, 10);
    // Each entry carries the last add confirmed, so one more entry makes the earlier ones readable.
    await apache.run("append", "growing", 5, 1, 10);
    expect(await readHere(theirs, false)).to.deep.equal(small.slice(0, 5));
    const ours = await client.create({ password });
    for (const data of small.slice(0, 6)) await ours.append(data);
    const seen = await readThere(ours.ledgerId, "CRC32C", false);
    expect(seen.length).to.be.within(5, 6);
    expect(seen).to.deep.equal(small.slice(0, seen.length));
  });
}
