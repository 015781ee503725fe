import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import { replaceFileSync } from "../ports/directory.ts";
import { hostMessage, isOutOfSpace } from "../process/host-error.ts";
import { readLogin, readUsers } from "./jaas.ts";

/** The JAAS files of a cluster's SASL user. */
export interface LoginFiles {
  readonly user: string;
  /** For the metadata servers. */
  readonly server: string;
  /** For bookies, write proxies and clients. */
  readonly client: string;
}

const passwordBytes = 24;
const quoted = (text: string): string => `"${text.replace(/["\\]/g, "\\$&")}"`;
const section = (name: string, options: string): string =>
  `${name} {\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n  ${options};\n};\n`;

/**
 * Creates whichever of the two files is missing. An existing password is never replaced: running servers depend on it.
 * @throws LogError bad-configuration if an existing file is for another user or password; disk-full.
 */
export function makeLoginFiles(directory: string, user: string): LoginFiles {
  const [server, client] = [path.join(directory, "users.jaas"), path.join(directory, "login.jaas")];
  const users = fs.existsSync(server) ? readUsers(server, "Server") : undefined;
  const login = fs.existsSync(client) ? readLogin(client) : undefined;
  const password = login?.password ?? users?.get(user) ?? randomBytes(passwordBytes).toString("base64url");
  const mismatch = (file: string): LogError =>
    new LogError(
      "bad-configuration",
      `${file} has another user or password than ${user}'s: correct it, or remove it`,
    );
  if (login !== undefined && login.user !== user) throw mismatch(client);
  if (users !== undefined && users.get(user) !== password) throw mismatch(server);
  try {
    if (users === undefined)
      replaceFileSync(server, section("Server", `user_${user}=${quoted(password)}`), 0o600);
    if (login === undefined)
      replaceFileSync(
        client,
        section("Client", `username=${quoted(user)} password=${quoted(password)}`),
        0o600,
      );
  } catch (cause) {
    const failed = cause as NodeJS.ErrnoException;
    throw new LogError(
      isOutOfSpace(failed) ? "disk-full" : "bad-configuration",
      `${directory}: ${hostMessage(failed)}`,
      { cause },
    );
  }
  return { user, server, client };
}
