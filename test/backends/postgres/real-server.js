// Runs an unmodified PostgreSQL until this process is killed. Prints the path of its socket.
// With an argument, it also listens on that TCP port of the loopback interface.
import { once } from "node:events";
import { findPostgres, serverDirectory } from "../../../dist/simulate/databases/postgres-installation.js";
import { Workspace } from "../../../dist/simulate/guest/databases/postgres/server/workspace.js";

const bin = serverDirectory(process.env.QUORUMLOG_POSTGRES_BIN ?? findPostgres());
const [port] = process.argv.slice(2);
const network = port === undefined ? ["-h", ""] : ["-h", "127.0.0.1", "-p", port];
const workspace = new Workspace();
const data = `${workspace.directory}/data`;
await once(
  workspace.spawn(`${bin}/initdb`, ["-D", data, "-U", "postgres", "--auth=trust", "--no-sync"]),
  "exit",
);
workspace.spawn(`${bin}/postgres`, ["-D", data, "-k", data, ...network, "-F"]).stderr.on("data", (text) => {
  if (text.includes("ready to accept connections")) console.log(`${data}/.s.PGSQL.${port ?? 5432}`);
});
