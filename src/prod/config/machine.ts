import * as os from "node:os";
import type { Environment } from "./environment.ts";

/** What a configuration depends on besides its file. */
export interface Machine {
  readonly environment: Environment;
  /** New data goes below it when the file names no directory. */
  readonly home: string;
  /** Earlier releases stored data below it when the file named no directory that they read. */
  readonly temporary: string;
}

export function thisMachine(): Machine {
  return {
    environment: process.env,
    // A container's user may have no home, and most files name their directories.
    get home() {
      return os.homedir();
    },
    temporary: "/tmp",
  };
}
