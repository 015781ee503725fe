import { dlsnText } from "../../core/stream/dlsn.ts";
import { optionsOf } from "../../prod/clients/common/cluster-access.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { StreamClient } from "../../prod/clients/streams/stream-client.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { Interrupt } from "../command/interrupt.ts";

/** Prints the records of several streams as they arrive, starting with each stream's last record. */
export async function multiReader([namespace, names, ...more]: readonly string[]): Promise<number> {
  if (namespace === undefined || names === undefined || more.length > 0)
    throw new UsageError("expected a namespace and the names of streams");
  const client = new StreamClient({ namespace, ...optionsOf(commandAccess()) });
  const interrupt = new Interrupt();
  const ended = new AbortController();
  interrupt.onRequest(() => ended.abort());
  const { signal } = ended;
  const follow = async (stream: string): Promise<void> => {
    for await (const { dlsn, data } of client.read(stream, { from: "last", signal })) {
      const text = new TextDecoder().decode(data);
      const canWriteMore = process.stdout.write(
        `"""\nReceived record ${dlsnText(dlsn)} from stream ${stream}\n"""\n${text}\n`,
      );
      if (!canWriteMore) await new Promise((resolve) => process.stdout.once("drain", resolve));
    }
  };
  try {
    await Promise.all(names.split(",").map((name) => follow(name.trim())));
  } finally {
    await client.close();
    interrupt.release();
  }
  return exitCodes.ok;
}
