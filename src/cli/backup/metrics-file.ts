import fs from "node:fs";
import path from "node:path";
import { freshnessOf, type Manifest } from "../../core/backup/manifest.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";

const metric = "quorumlog_backup_timestamp_seconds";

/**
 * Runs a backup, and records its date for the textfile collector of Prometheus's node exporter. Until one succeeds,
 * the date is 0, so that an alert fires even if none ever does.
 * @throws CommandFault bad-configuration.
 */
export async function withMetricsFile(
  file: string | undefined,
  to: string,
  backUp: () => Promise<Manifest>,
): Promise<Manifest> {
  if (file === undefined) return await backUp();
  if (!fs.existsSync(file)) write(file, to, 0);
  const manifest = await backUp();
  write(file, to, freshnessOf(manifest).asOfMs ?? 0);
  return manifest;
}

function write(file: string, to: string, asOfMs: number): void {
  const label = path.resolve(to).replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n");
  const lines = [
    `# HELP ${metric} The backup has everything that was acknowledged before this time.`,
    `# TYPE ${metric} gauge`,
    `${metric}{backup="${label}"} ${asOfMs / 1_000}`,
  ];
  try {
    fs.writeFileSync(`${file}.new`, `${lines.join("\n")}\n`);
    fs.renameSync(`${file}.new`, file);
  } catch (error) {
    throw new CommandFault(
      "bad-configuration",
      `--metrics-file cannot be written: ${(error as Error).message}`,
    );
  }
}
