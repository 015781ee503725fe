/**
 * A machine on which several commands share one disk. It runs the server that its arguments name, and any
 * command whose arguments are posted to port 80. The response is the exit code.
 */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { runCommand } from "./run-command.ts";

createServer(async (request, response) => {
  const args = (await json(request)) as string[];
  response.end(String(await runCommand(args)));
}).listen(80);
process.exit(await runCommand(process.argv.slice(2)));
