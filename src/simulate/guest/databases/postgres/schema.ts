import type { Link } from "./link.ts";
import { OfflineSession } from "./offline.ts";
import type { PostgresPlan } from "./protocol.ts";
import { type ScriptCommand, scriptCommands } from "./sql/script.ts";
import { quoteName, unquoteName } from "./sql/tokens.ts";

const harmlessPsqlCommand =
  /^\\((un)?restrict|q?echo|timing|pset|encoding|set\s+(ON_ERROR_STOP|ECHO|QUIET|VERBOSITY))\b/;

/** Runs each script as psql does: in a session of its own, one statement at a time. @returns what failed. */
export function applySchema(link: Link, plan: PostgresPlan, onStatement: () => void): string | undefined {
  const { database = "postgres" } = plan;
  for (const { name, text } of plan.schema) {
    const offline = new OfflineSession(link, plan);
    for (const command of scriptCommands(text)) {
      onStatement();
      const failure = command.text.startsWith("\\")
        ? checkPsqlCommand(command.text, database)
        : execute(offline, command, database);
      if (failure !== undefined)
        return `${name}, line ${text.slice(0, command.start).split("\n").length}: ${failure}`;
    }
    if (offline.session.isInTransaction) return `${name} ends in a transaction. Add COMMIT.`;
    offline.session.close();
  }
  return undefined;
}

function checkPsqlCommand(command: string, database: string): string | undefined {
  if (harmlessPsqlCommand.test(command)) return undefined;
  const [, inOptions, plain] = /^\\c(?:onnect)?\s+(?:.*dbname='(.*)'|([^\s;]+))/.exec(command) ?? [];
  const target = inOptions ?? (plain && unquoteName(plain));
  if (target === undefined)
    return `${command.split(/\s/, 1)} is a command of psql. Write SQL instead, and list further files in \`schema\`.`;
  if (target === database) return undefined;
  return `the script connects to another database. Pass \`database: "${target}"\` to postgres().`;
}

function execute(offline: OfflineSession, command: ScriptCommand, database: string): string | undefined {
  offline.session.copyData = command.copyData;
  const result = offline.query(command.text);
  if ("value" in result) return undefined;
  const { message } = result.error;
  if (message === `database "${database}" already exists`) return undefined;
  // A dump names owners and grantees, but does not create them.
  const [, missing] = /^role "(.*)" does not exist$/.exec(message) ?? [];
  if (missing === undefined) return message;
  const role = quoteName(missing);
  if ("error" in offline.query(`create role ${role} login`)) return message;
  if (/\bowner\s+to\b/i.test(command.text))
    for (const object of [`database ${quoteName(database)}`, "schema public"])
      offline.query(`grant create on ${object} to ${role}`);
  return execute(offline, command, database);
}
