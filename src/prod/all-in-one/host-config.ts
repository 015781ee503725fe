import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { isLoopback } from "../platform/process/address.ts";
import { type Host, hostsAllowed, parseHosts, thisMachineOnly } from "../platform/process/hosts.ts";
import { whyUnreadable } from "../platform/process/read-file.ts";
import { type ConfigFile, readConfigFile } from "../runtime/config/config-file.ts";
import { checkDurability } from "../runtime/config/durability.ts";
import type { Environment } from "../runtime/config/environment.ts";
import { misspeltVariables } from "../runtime/config/key-table.ts";
import { ConfigReader, type Setting } from "../runtime/config/reader.ts";
import {
  hostName,
  nodePath,
  optional,
  type Rule,
  trueOrFalse,
  type ValuesOf,
  wholeNumber,
} from "../runtime/config/rules.ts";
import { drainVariable, holdRules, holdVariable, logRules } from "../runtime/config/service-keys.ts";
import { type ServiceName, serviceNames, withNeeded } from "../servers/one-machine/services.ts";

/** The prefixes of keys that are passed on to a server, as in `broker.retentionBytes`. */
const serverPrefixes = [
  "log",
  "events",
  "jobs",
  "metadata",
  "bookie",
  "write-proxy",
  "name-server",
  "broker",
  "broker-proxy",
];

/** The configuration of `quorumlog serve all`. */
export interface HostConfig {
  /** Absolute, as is `tlsDirectory`. */
  readonly directory: string;
  /** One or three. A host's position decides the ids of its servers. */
  readonly hosts: readonly Host[];
  /** The position of this machine, if it was given or there is no other. */
  readonly self: number | undefined;
  readonly services: readonly ServiceName[];
  readonly tlsDirectory: string | undefined;
  readonly allowInsecure: boolean;
  /** Undefined selects the default, and a port of 0 is disabled. */
  readonly httpHost: string | undefined;
  readonly httpPort: number | undefined;
  readonly consolePort: number | undefined;
  readonly logLevel: string;
  /** Keys with one of `serverPrefixes`. */
  readonly serverSettings: readonly Setting[];
  /** The variables that the servers read. */
  readonly environment: Environment;
  readonly warnings: readonly string[];
}

const hostList: Rule<readonly Host[]> = {
  fallback: [thisMachineOnly],
  allowed: `one or three ${hostsAllowed}`,
  parse(text) {
    const hosts = parseHosts(text);
    return hosts?.length === 1 || hosts?.length === 3 ? hosts : undefined;
  },
};

const serviceList: Rule<readonly ServiceName[]> = {
  fallback: serviceNames,
  allowed: `some of ${serviceNames.join(", ")}, separated by commas`,
  parse(text) {
    const chosen = text.split(",").map((name) => name.trim() as ServiceName);
    return chosen.every((name) => serviceNames.includes(name)) ? withNeeded(chosen) : undefined;
  },
};

const rules = {
  dataDir: { ...nodePath("a directory"), sources: "file or flag --data" },
  hosts: hostList,
  self: optional(wholeNumber(0, 2, 0)),
  services: serviceList,
  tlsDir: nodePath("this host's directory from quorumlog certs --hosts"),
  allowInsecure: trueOrFalse(false),
  program: nodePath("a module that exports the class of a program"),
  httpHost: optional(hostName()),
  httpPort: optional(wholeNumber(0, 65_535, 0)),
  consolePort: optional(wholeNumber(0, 65_535, 0)),
  ...logRules,
  ...holdRules,
};

const variables = {
  logLevel: "QUORUMLOG_LOG_LEVEL",
  program: "QUORUMLOG_PROGRAM",
  compatibleWith: holdVariable,
};

export interface HostSources {
  readonly file?: string | undefined;
  readonly environment?: Environment;
  readonly flags: readonly Setting[];
}

/** A flag overrides a variable, which overrides the file. @throws LogError bad-configuration, with one line per problem. */
export function loadHostConfig({ file, environment = {}, flags }: HostSources): HostConfig {
  const config = new ConfigReader<ValuesOf<typeof rules>>(rules, { file: file ?? "" });
  const others = file === undefined ? [] : config.takeFile(contentsOf(file));
  const isForServer = ({ key }: Setting): boolean => serverPrefixes.some((one) => key.startsWith(`${one}.`));
  config.reportUnknown(others.filter((setting) => !isForServer(setting)));
  config.problems.push(...misspeltVariables(environment, [holdVariable]));
  for (const [key, name] of Object.entries(variables)) {
    const value = environment[name]?.trim();
    if (value) config.set({ key, value, origin: `variable ${name}` });
  }
  for (const flag of flags) config.set(flag);

  if (!config.has("dataDir")) config.missing("dataDir");
  const [directory, hosts, services] = [config.get("dataDir"), config.get("hosts"), config.get("services")];
  const [self, httpHost, tlsDirectory] = [config.get("self"), config.get("httpHost"), config.get("tlsDir")];
  if (self !== undefined && self >= hosts.length) config.wrong("self", "a position in hosts, counted from 0");
  const names = hosts.map(({ name }) => name);
  if (names.some((name) => name === "0.0.0.0" || name === "::"))
    config.wrong("hosts", "the names or addresses at which clients reach the machines");
  const exposed = [...names, httpHost ?? "localhost"].find((name) => !isLoopback(name));
  const allowInsecure = config.get("allowInsecure");
  if (exposed !== undefined && !config.has("tlsDir") && !allowInsecure)
    config.problem(
      `Refusing to listen on ${exposed} without encryption or authentication. Create certificates with ` +
        "`quorumlog certs --hosts` and pass --tls DIRECTORY, or pass --allow-insecure.",
    );
  checkDurability(config, { dataDir: [directory] }, names);
  const serverSettings: Setting[] = others.filter(isForServer);
  if (config.get("program") !== "") {
    serverSettings.push({ ...config.setting("program"), key: "log.program" });
    if (!services.includes("log"))
      config.refuse("program", "It runs on the service log: add that to services.");
  }
  const loaded = {
    directory: path.resolve(directory),
    hosts,
    self: hosts.length === 1 ? 0 : self,
    services,
    tlsDirectory: tlsDirectory === "" ? undefined : path.resolve(tlsDirectory),
    allowInsecure,
    httpHost,
    httpPort: config.get("httpPort"),
    consolePort: config.get("consolePort"),
    logLevel: config.get("logLevel"),
    serverSettings,
    environment: {
      [holdVariable]: config.get("compatibleWith"),
      [drainVariable]: environment[drainVariable],
    },
    warnings: config.warnings,
  };
  config.check();
  return loaded;
}

function contentsOf(file: string): ConfigFile {
  try {
    return readConfigFile(file, (key) => Object.hasOwn(rules, key));
  } catch (error) {
    const why = whyUnreadable(error as NodeJS.ErrnoException);
    throw new LogError("bad-configuration", `cannot read the configuration ${file}: ${why}`);
  }
}
