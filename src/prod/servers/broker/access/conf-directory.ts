import * as path from "node:path";
import { fileURLToPath } from "node:url";
import type { Environment } from "../../../runtime/config/environment.ts";

/** As in RocketMQ: `conf` in `ROCKETMQ_HOME`, which is this installation by default. */
export const confDirectory = (environment: Environment): string =>
  path.resolve(
    environment["ROCKETMQ_HOME"] || fileURLToPath(new URL("../../../../..", import.meta.url)),
    "conf",
  );
