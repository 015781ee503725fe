// Locks the given directory, prints the result, and keeps running.

import { collectGarbage } from "#harness/garbage";
import { lockDirectory } from "#prod/platform/ports/lock";

lockDirectory(process.argv[2] ?? "").then(
  () => console.log("held"),
  (error: Error) => console.log(error.message),
);
setInterval(collectGarbage, 200);
