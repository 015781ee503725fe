import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../../core/base/errors.ts";
import type { AccessKeys } from "../../../../core/broker/access/signatures.ts";
import type { Environment } from "../../../runtime/config/environment.ts";
import { accessKey, secretKey } from "./acl-file.ts";
import { confDirectory } from "./conf-directory.ts";
import { mappingOf, readYamlFile } from "./yaml-file.ts";

/**
 * The keys with which the command-line tools sign: from the environment, or else from `conf/tools.yml`.
 * @throws LogError bad-configuration
 */
export function clientKeys(environment: Environment = process.env): AccessKeys | undefined {
  const { ROCKETMQ_ACCESS_KEY: access, ROCKETMQ_SECRET_KEY: secret } = environment;
  if (access && secret) return { accessKey: access, secretKey: secret };
  if (access || secret)
    throw new LogError(
      "bad-configuration",
      "set both ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY, or neither",
    );
  const file = path.join(confDirectory(environment), "tools.yml");
  if (!fs.existsSync(file)) return undefined;
  return readYamlFile(file, (document) => {
    if (document === undefined) return undefined;
    const given = mappingOf(document, "the file", ["accessKey", "secretKey"]);
    return {
      accessKey: accessKey(given.accessKey, "accessKey"),
      secretKey: secretKey(given.secretKey, "secretKey"),
    };
  });
}
