import { LogError } from "../../core/base/errors.ts";
import type { ServerTls } from "../log/config.ts";
import type { TlsSetting } from "../tls/tls-files.ts";
import { readTls } from "../tls/tls-files.ts";
import type { Rule } from "./apache-rules.ts";
import { trueOrFalse } from "./apache-rules.ts";
import { exposureOf } from "./exposure.ts";

const pemFile: Rule = { fallback: "", allowed: "a PEM file", fits: () => true, isPath: true };

type TlsKey = "allowInsecure" | "tlsCert" | "tlsKey" | "tlsCa" | "tlsClientAuth";

/** quorumlog's own keys in Apache configuration files. */
export const tlsRules: { readonly [key in TlsKey]: Rule } = {
  allowInsecure: trueOrFalse,
  tlsCert: pemFile,
  tlsKey: pemFile,
  tlsCa: pemFile,
  tlsClientAuth: { ...trueOrFalse, fallback: "true" },
};
const tlsKeys = ["tlsCert", "tlsKey", "tlsCa"] as const;

interface Configuration {
  value(key: TlsKey): string;
  readonly warnings: string[];
  readonly problems: string[];
}

export interface Serving {
  readonly file: string;
  /** The node that the certificate must name. If absent, any server certificate is accepted. */
  readonly node?: string;
  /** Whether the server also connects to other servers. */
  readonly dials: boolean;
  /** The addresses it listens on, and the key that sets each. */
  readonly places: readonly { readonly key: string; readonly host: string }[];
}

/** Reads a server's certificates, and checks that a server without them listens only on loopback. */
export function readServerTls(config: Configuration, serving: Serving): ServerTls | undefined {
  const tls = tlsOf(config, serving);
  const allowInsecure = config.value("allowInsecure") === "true";
  for (const { key, host } of serving.places) {
    const exposure = exposureOf({ key, host, hasTls: tls !== undefined, allowInsecure });
    if (exposure?.allowed !== undefined)
      config.problems.push(`${key} is ${host}; allowed: ${exposure.allowed}`);
    else if (exposure !== undefined) config.warnings.push(exposure.warning);
  }
  return tls;
}

function tlsOf(config: Configuration, { file, node, dials, places }: Serving): ServerTls | undefined {
  const missing = tlsKeys.filter((key) => config.value(key) === "");
  if (missing.length === tlsKeys.length) return undefined;
  if (missing.length > 0) {
    config.problems.push(
      `${file}: ${missing.join(" and ")} missing; tlsCert, tlsKey and tlsCa must be set together`,
    );
    return undefined;
  }
  const setting = (key: (typeof tlsKeys)[number]): TlsSetting => ({
    key,
    value: config.value(key),
    origin: file,
  });
  const own = { cert: setting("tlsCert"), key: setting("tlsKey") };
  try {
    const [material] = [...new Set(places.map(({ host }) => host))].map((host) =>
      readTls({ ca: setting("tlsCa"), own }, { node, host, dials }),
    );
    return material && { material, clientAuth: config.value("tlsClientAuth") === "true" };
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    config.problems.push(error.message);
    return undefined;
  }
}
