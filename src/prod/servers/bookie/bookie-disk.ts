import * as fs from "node:fs";
import * as path from "node:path";
import type { BookieDirectories } from "../../../core/ledger/bookie/identity/directories.ts";
import type { MeasureVolume, Volume } from "../../../core/ledger/bookie/store/disk-space.ts";
import { nativePath, posixPath } from "../../platform/process/platform.ts";
import type { BookieSettings } from "./bookie-config.ts";

/** A bookie's directories may be on different file systems, so its disk port is rooted at "/". */
export function nameOnDisk(directory: string): string {
  return posixPath(path.resolve(directory)).slice(1);
}

export function directoriesOnDisk(settings: BookieSettings): BookieDirectories {
  const [journalName, ledgerName] = [
    path.resolve(settings.journalDirectory),
    path.resolve(settings.ledgerDirectory),
  ];
  const extraNames = settings.extraLedgerDirectories.map((one) => path.resolve(one));
  return {
    journalDirectory: nameOnDisk(journalName),
    ledgerDirectory: nameOnDisk(ledgerName),
    journalName,
    ledgerName,
    extraDirectories: extraNames.map((name) => ({ directory: nameOnDisk(name), name })),
  };
}

async function volumeOf(directory: string): Promise<Volume> {
  const [{ blocks, bavail, bsize }, { dev }] = await Promise.all([
    fs.promises.statfs(directory),
    fs.promises.stat(directory),
  ]);
  return { device: String(dev), total: blocks * bsize, free: bavail * bsize };
}

/** @param deliver runs the callback in a turn of the bookie. */
export function measureVolume(deliver: (run: () => void) => void): MeasureVolume {
  return (directory, done) =>
    void volumeOf(nativePath(`/${directory}`)).then(
      (volume) => deliver(() => done(undefined, volume)),
      (error: Error) => deliver(() => done(error, undefined as never)),
    );
}
