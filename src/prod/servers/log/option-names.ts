import { LogError } from "../../../core/base/errors.ts";
import { KeyClassifier } from "../../runtime/config/key-table.ts";
import { configKeys } from "./config-keys.ts";

/**
 * Rejects a library option that was clearly meant as a setting but would be ignored: a misspelling of a known
 * option, or one that belongs elsewhere. Other properties are accepted for compatibility.
 * @param elsewhere returns advice on where an option belongs, if known.
 * @throws LogError bad-configuration.
 */
export function checkOptionNames(
  options: object,
  known: readonly string[],
  elsewhere: (name: string) => string | undefined,
): void {
  const classifier = new KeyClassifier(known, { product: "", restricted: [], harmless: [] });
  for (const [name, value] of Object.entries(options)) {
    const found = classifier.classOf(name);
    if (found.kind === "honoured" || value === undefined) continue;
    const advice = found.kind === "misspelt" ? `Did you mean ${found.intended}?` : elsewhere(name);
    if (advice !== undefined) throw new LogError("bad-configuration", `unknown option ${name}. ${advice}`);
  }
}

/** For the options of `QuorumServer`. @throws LogError bad-configuration. */
export function checkServerOptions(options: object): void {
  checkOptionNames(options, ["application", "listener", "slow", "authorise", "hasPort"], (name) => {
    if (name === "tls") return "Pass tlsCert, tlsKey and tlsCa to loadConfig.";
    return configKeys.some(({ key }) => key === name) ? "Pass it to loadConfig, in flags." : undefined;
  });
}
