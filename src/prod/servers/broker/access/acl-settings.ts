import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../../core/base/errors.ts";
import type { Acl } from "../../../../core/broker/access/acl.ts";
import { namesIn } from "../../../platform/process/read-file.ts";
import { readWatched } from "../../../platform/process/watched-files.ts";
import type { Environment } from "../../../runtime/config/environment.ts";
import type { ReaderOf } from "../../../runtime/config/reader.ts";
import { apachePath, type RulesOf, trueOrFalse } from "../../../runtime/config/rules.ts";
import { readAclFile } from "./acl-file.ts";
import { confDirectory } from "./conf-directory.ts";

export interface AclSettings {
  readonly file: string;
  readonly areAdminsUnrestricted?: boolean;
  /** The file's contents at startup. It is a function, so that printing the settings shows no secrets. */
  readonly initial: () => Acl;
}

interface Values {
  readonly aclFile: string;
  readonly aclAdminUnrestricted: boolean;
}

export const aclRules: RulesOf<Values & { readonly aclEnable: boolean }> = {
  aclEnable: trueOrFalse(false),
  aclAdminUnrestricted: trueOrFalse(false),
  aclFile: apachePath("a file"),
};

type Config = ReaderOf<Values>;

function locate(
  config: Config,
  configFile: string | undefined,
  environment: Environment,
): string | undefined {
  if (config.has("aclFile")) return config.get("aclFile");
  const conf = confDirectory(environment);
  const directories = [conf, path.join(conf, "acl"), path.resolve(path.dirname(configFile ?? "."))];
  const usual = [...new Set(directories)].map((one) => path.join(one, "plain_acl.yml"));
  // RocketMQ merges all the files in conf/acl. Ignoring one could leave a permission in force unnoticed.
  const extra = namesIn(path.join(conf, "acl"))
    .filter((name) => /\.ya?ml$/.test(name))
    .map((name) => path.join(conf, "acl", name));
  const found = [...new Set([...usual, ...extra])].filter((one) => fs.existsSync(one));
  if (found.length === 1) return found[0];
  config.problem(
    found.length === 0
      ? `access control is enabled, but there is no ${usual.join(" or ")}. Create one, or set aclFile.`
      : `there are several ACL files: ${found.join(", ")}. Merge them into one, or select one with aclFile.`,
  );
  return undefined;
}

/** Finds and validates the ACL file, and reports its problems to `config`. */
export function readAclSettings(
  config: Config,
  isEnabled: boolean,
  configFile: string | undefined,
  environment: Environment,
): AclSettings | undefined {
  if (!isEnabled) {
    if (config.has("aclFile")) config.refuse("aclFile", "Set aclEnable=true, or remove this line.");
    return undefined;
  }
  const file = locate(config, configFile, environment);
  if (file === undefined) return undefined;
  try {
    const acl = readWatched({ file }, () => readAclFile(file));
    return { file, areAdminsUnrestricted: config.get("aclAdminUnrestricted"), initial: () => acl };
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    config.problem(error.message);
    return undefined;
  }
}
