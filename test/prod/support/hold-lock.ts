// Locks the given directory, prints the result, and keeps running.
import { lockDirectory } from "#prod/ports/lock";

lockDirectory(process.argv[2] ?? "").then(
  () => console.log("held"),
  (error: Error) => console.log(error.message),
);
setInterval(() => undefined, 1_000);
