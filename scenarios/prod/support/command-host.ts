/**
 * A machine on which several commands share one disk and one process, because child processes are not
 * simulated. It runs the server that its arguments name, and any command whose arguments are posted to port 80.
 * The response is the exit code.
 */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { dispatch } from "#cli/command/table";
import { quorumlogTable } from "#cli/quorumlog-table";

createServer(async (request, response) => {
  const args = (await json(request)) as string[];
  response.end(String(await dispatch(quorumlogTable, args)));
}).listen(80);
process.exit(await dispatch(quorumlogTable, process.argv.slice(2)));
