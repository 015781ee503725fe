import type { Server } from "#harness/servers/server";
import { readClientEntries } from "#prod/maintenance/copy-log/open-to-read";
import { type NumberedLoad, NumberedVerifier } from "./numbered-load.ts";

/** Reads all entries that a stopped node retains, and compares them with the acknowledged appends. */
export async function compareFiles(
  { data }: Server,
  loads: readonly NumberedLoad[],
): Promise<NumberedVerifier> {
  const reading = new NumberedVerifier();
  for await (const entry of readClientEntries(data)) reading.take(entry);
  for (const load of loads) reading.compare(load, reading.first ?? 0);
  return reading;
}
