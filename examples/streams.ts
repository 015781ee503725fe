// Writes ten records to a stream and reads them back, while others may do the same.
//   bin/dlog local                                  (in one terminal)
//   node dist/examples/streams.js                   (in another; QUORUMLOG_NAMESPACE names another namespace)
import { StreamClient, StreamFault } from "quorumlog";

const defaultNamespace = "distributedlog://127.0.0.1:2181/messaging/distributedlog/mynamespace";
const client = new StreamClient({ namespace: process.env["QUORUMLOG_NAMESPACE"] ?? defaultNamespace });

try {
  await client.create("greetings");
  // Records are stored in call order, so there is no need to await each one.
  const positions = await Promise.all(
    Array.from({ length: 10 }, (_, n) => client.append("greetings", `greeting ${n}`)),
  );
  const [first] = positions;
  if (first === undefined) throw new Error("expected ten positions");

  let seen = 0;
  for await (const { dlsn, data } of client.read("greetings", { from: first })) {
    console.log(`segment ${dlsn.segment}, entry ${dlsn.entryId}: ${new TextDecoder().decode(data)}`);
    seen += 1;
    if (seen === 10) break;
  }
} catch (error) {
  // `retry` says whether the call may be repeated. It is "unknown" if the record may already be stored.
  if (!(error instanceof StreamFault)) throw error;
  console.error(`${error.code} (retry: ${error.retry}): ${error.message}`);
  process.exitCode = 1;
} finally {
  await client.close();
}
