import { LogError } from "../../../core/base/errors.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import type { Progress } from "../../../core/ledger/bookie/salvage/inventory.ts";
import { type SalvageReport, salvage } from "../../../core/ledger/bookie/salvage/salvage.ts";
import { defaultStoreLimits } from "../../../core/storage/options.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import type { BookieSettings } from "../../servers/bookie/bookie-config.ts";
import { directoriesOnDisk, measureVolume } from "../../servers/bookie/bookie-disk.ts";

/** @throws LogError */
export async function salvageBookie(
  settings: BookieSettings,
  force: boolean,
  progress: Progress,
): Promise<SalvageReport> {
  const ports = {
    disk: new FileDisk("/", new Turns()),
    random: new HostRandom(),
    measure: measureVolume(setImmediate),
  };
  const options = { ...directoriesOnDisk(settings), journal: defaultStoreLimits, force, progress };
  try {
    return await promisedTask(salvage(ports, options));
  } catch (cause) {
    if (!(cause instanceof DiskFault)) throw cause;
    if (cause.code === "locked")
      throw new LogError("directory-in-use", `${cause.message}. Stop the bookie first`, { cause });
    const text = `${cause.message}. Free some space or copy the directories to a working disk, and run the command again`;
    throw new LogError(cause.code === "full" ? "disk-full" : "disk-error", text, { cause });
  }
}
