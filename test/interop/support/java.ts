import { classPathOf, missingJava } from "#harness/java";
import { skipLoudly } from "../../support/skip.ts";

const downloadMsMax = 20 * 60_000;

/**
 * Call this in a `describe`. It adds a hook that skips the suite if Java or Maven is missing, and otherwise downloads the
 * libraries of a directory (see `classPathOf`) and compiles its programs. A failed download fails the suite.
 * @returns a function that returns the class path, once the hook has run.
 */
export function requireJava(directory: string, moreSources: readonly string[] = []): () => string {
  let classPath = "";
  before("download the Java libraries", async function () {
    const missing = missingJava();
    if (missing !== undefined) skipLoudly(this, missing);
    this.timeout(downloadMsMax);
    classPath = await classPathOf(directory, moreSources);
  });
  return () => classPath;
}
