import * as os from "node:os";
import type { Environment } from "./environment.ts";

/** What a configuration depends on besides its file. */
export interface Machine {
  readonly environment: Environment;
  /** The parent of the default data directory. */
  readonly home: string;
  /** The parent of the default data directory in earlier releases. */
  readonly temporary: string;
}

export function thisMachine(): Machine {
  return {
    environment: process.env,
    // Lazy, because a container's user may have no home directory and most files name their directories.
    get home() {
      return os.homedir();
    },
    temporary: "/tmp",
  };
}
