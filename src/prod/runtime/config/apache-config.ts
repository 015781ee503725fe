import { LogError } from "../../../core/base/errors.ts";
import { whyUnreadable } from "../../platform/process/read-file.ts";
import { readApacheFile } from "./apache-file.ts";
import type { ConfigFile } from "./config-file.ts";
import type { Environment } from "./environment.ts";
import {
  accepts,
  KeyClassifier,
  type KeyTable,
  misspeltVariables,
  type Restriction,
  words,
} from "./key-table.ts";
import { ConfigReader, type GivenSetting, shown } from "./reader.ts";
import type { RulesOf } from "./rules.ts";
import { holdVariable } from "./service-keys.ts";
import { isStorageKey } from "./storage-keys.ts";

/**
 * Reads a configuration file that was written for an Apache server. Each key is honoured (it has a rule),
 * harmless (named in one warning) or refused. A near miss of an honoured or refused key is refused too; other
 * unknown keys get a warning.
 * @param file undefined if the server has no file. The environment is still checked.
 * @throws LogError bad-configuration if the file cannot be read. No values are validated in that case.
 */
export function readApacheConfig<Values>(
  file: string | undefined,
  rules: RulesOf<Values>,
  table: KeyTable,
  environment: Environment,
): ConfigReader<Values> {
  const config = new ConfigReader(rules, {
    file: file ?? "a configuration file",
    apacheProduct: table.product,
  });
  const classifier = new KeyClassifier(Object.keys(rules), table);
  const harmless: string[] = [];
  const unknown: GivenSetting[] = [];
  for (const setting of file === undefined ? [] : config.takeFile(contentsOf(file, classifier, table))) {
    const { key, value, origin } = setting;
    const found = classifier.classOf(key);
    if (isStorageKey(key) && ["unknown", "misspelt"].includes(found.kind)) config.foreign.push(setting);
    else if (found.kind === "unknown") unknown.push(setting);
    else if (found.kind === "misspelt")
      config.problem(`unknown key ${shown(key)} (${origin}); did you mean ${shown(found.intended)}?`);
    else if (found.kind === "restricted" && !accepts(found.restriction, value))
      config.problem(refusalOf(setting, found.restriction));
    else harmless.push(shown(key));
  }
  if (harmless.length > 0) config.warn(`these keys have no effect here: ${harmless.join(", ")}`);
  config.reportUnknown(unknown);
  if (config.hasRule("compatibleWith")) {
    config.problems.push(...misspeltVariables(environment, [holdVariable]));
    const value = environment[holdVariable]?.trim();
    if (value) config.set({ key: "compatibleWith", value, origin: `variable ${holdVariable}` });
    // Servers that store nothing never read the value.
    config.valid("compatibleWith" as keyof Values & string);
  }
  const inFile = new Set(table.systemProperties?.filter((key) => config.setting(key).origin !== "default"));
  // This server is not a JVM, so a safety key among the JVM's options would be ignored.
  for (const setting of javaProperties(table, environment)) {
    const key = classifier.bare(setting.key);
    const found = classifier.classOf(key);
    if (found.kind === "restricted" && !accepts(found.restriction, setting.value))
      config.problem(refusalOf(setting, found.restriction));
    else if (table.systemProperties?.includes(key) === true) {
      if (!inFile.has(key)) config.set({ ...setting, key });
    } else if (found.kind === "honoured" && config.setting(key).origin === "default")
      config.problem(
        `${shown(setting.key)} (${setting.origin}) is not read from there. Set ${key} in ${config.file}.`,
      );
  }
  return config;
}

function contentsOf(file: string, classifier: KeyClassifier, { isJson }: KeyTable): ConfigFile {
  try {
    return readApacheFile(
      file,
      (key) => isStorageKey(key) || classifier.classOf(key).kind !== "unknown",
      isJson === true,
    );
  } catch (error) {
    throw new LogError(
      "bad-configuration",
      `cannot read ${file}: ${whyUnreadable(error as NodeJS.ErrnoException)}`,
    );
  }
}

/** The `-Dkey=value` options in the variables that the Apache server's scripts pass to the JVM. */
function javaProperties({ javaVariables = [] }: KeyTable, environment: Environment): readonly GivenSetting[] {
  return javaVariables.flatMap((variable) =>
    words(environment[variable] ?? "").flatMap((option) => {
      const [, key, value = ""] = /^-D([^=]+)=(.*)$/.exec(option) ?? [];
      return key === undefined ? [] : [{ key, value, origin: `variable ${variable}` }];
    }),
  );
}

function refusalOf({ key, value, origin }: GivenSetting, { accepted, advice }: Restriction): string {
  // Omit the value: some of these keys hold passwords.
  if (accepted.length === 0) return `${shown(key)} (${origin}) is not supported. ${advice}`;
  return `${shown(key)}=${shown(value)} (${origin}) is not supported; allowed: ${accepted[0]}. ${advice}`;
}
