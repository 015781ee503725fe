// Copies streams with their transaction ids to another namespace, and keeps copying new records until Ctrl-C.
//   node dist/examples/move-streams.js FROM TO STREAM...
import { StreamClient } from "quorumlog";

const [from = "", to = "", ...streams] = process.argv.slice(2);
const source = new StreamClient({ namespace: from });
const target = new StreamClient({ namespace: to });
/** The most records in flight. */
const batch = 1_000;

/**
 * A failed record may have been stored, and so may later ones. Only a fresh copy is certain to be correct.
 */
function stop(stream: string, error: unknown): never {
  console.error(`${stream}: ${(error as Error).message}\nDelete it in ${to}, and start again.`);
  process.exit(1);
}

async function copy(stream: string): Promise<void> {
  if (!(await target.create(stream))) throw new Error("this stream already exists");
  let copied = 0;
  let shown = -1;
  setInterval(() => {
    if (copied !== shown) console.log(`${stream}: ${copied} records`);
    shown = copied;
  }, 1_000);
  let inFlight: Promise<void>[] = [];
  for await (const { txid, data } of source.read(stream)) {
    const done = target.append(stream, data, { txid }).then(
      () => {
        copied += 1;
      },
      (error: unknown) => stop(stream, error),
    );
    inFlight.push(done);
    if (inFlight.length < batch) continue;
    await Promise.all(inFlight);
    inFlight = [];
  }
}

await Promise.all(streams.map((stream) => copy(stream).catch((error: unknown) => stop(stream, error))));
