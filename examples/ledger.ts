// Writes a ledger while another client tails it, then closes it and reads it back. It needs metadata servers
// and three bookies, ours or Apache's:
//   bin/dlog local                                  (prints how to run this, in another terminal)
import { LedgerClient, LedgerFault } from "quorumlog";

const zkServers = process.env["ZK_SERVERS"] ?? "127.0.0.1:2181";
const ledgersRoot = process.env["LEDGERS_ROOT"] ?? "/ledgers";
const writer = new LedgerClient({ zkServers, ledgersRoot });
const reader = new LedgerClient({ zkServers, ledgersRoot });
const text = new TextDecoder();

try {
  const ledger = await writer.create({ password: "secret", customMetadata: { by: "an example" } });
  console.log(`ledger ${ledger.ledgerId}`);

  // An open ledger can be tailed. `recover: false` does not fence its writer.
  const live = await reader.open(ledger.ledgerId, { password: "secret", recover: false });
  const following = (async () => {
    for await (const { entryId, data } of live.tail()) console.log(`entry ${entryId}: ${text.decode(data)}`);
  })();

  // Concurrent appends share disk writes. Each resolves once a majority of its bookies has it on disk.
  await Promise.all(["one", "two", "three"].map((word) => ledger.append(word)));
  const last = await ledger.close();
  await following;

  const closed = await reader.open(ledger.ledgerId, { password: "secret" });
  const words: string[] = [];
  for await (const { data } of closed.read()) words.push(text.decode(data));
  console.log(`closed after entry ${last}, ${closed.length} bytes: ${words.join(" ")}`);
} catch (error) {
  // Branch on `code`, not on the message. `retry` says whether the call may be repeated.
  if (!(error instanceof LedgerFault)) throw error;
  console.error(`${error.code} (retry: ${error.retry}): ${error.message}`);
  process.exitCode = 1;
} finally {
  await Promise.all([writer.close(), reader.close()]);
}
