import type { ClusterAccess } from "../../clients/common/cluster-access.ts";
import type { WireTls } from "../../platform/wire/wire-tcp.ts";
import {
  type ClusterValues,
  clusterRules,
  readClusterAccess,
} from "../../runtime/config/cluster-settings.ts";
import { checkClientAuth, checkExposure, type Listener } from "../../runtime/config/exposure.ts";
import type { ReaderOf } from "../../runtime/config/reader.ts";
import { anyText, apachePath, type RulesOf, trueOrFalse } from "../../runtime/config/rules.ts";
import { readServerTls, type TlsValues, tlsRules } from "../../runtime/config/tls-settings.ts";

export interface BookieSecurity {
  /** For the bookie's own port; undefined if that is plaintext. */
  readonly tls: WireTls | undefined;
  /** For its connections to metadata servers and other bookies. */
  readonly access: ClusterAccess;
}

interface SecurityValues extends TlsValues, ClusterValues {
  tlsRequired: boolean;
  tlsProviderFactoryClass: string;
  tlsKeyStore: string;
  tlsKeyStoreType: string;
  tlsCertificatePath: string;
  tlsTrustStore: string;
  tlsTrustStoreType: string;
  tlsClientAuthentication: boolean;
}

export const securityRules: RulesOf<SecurityValues> = {
  ...tlsRules,
  ...clusterRules,
  tlsRequired: trueOrFalse(true),
  tlsProviderFactoryClass: anyText(),
  tlsKeyStore: apachePath("a PEM file"),
  tlsKeyStoreType: anyText("JKS"),
  tlsCertificatePath: apachePath("a PEM file"),
  tlsTrustStore: apachePath("a PEM file"),
  tlsTrustStoreType: anyText("JKS"),
  tlsClientAuthentication: trueOrFalse(false),
};

type Config = ReaderOf<SecurityValues>;

const apacheProvider = "org.apache.bookkeeper.tls.TLSContextFactory";
/** BookKeeper's keys for files, with ours, and the key that gives the file's format. */
const apacheFiles = [
  ["tlsKeyStore", "tlsKey", "tlsKeyStoreType"],
  ["tlsCertificatePath", "tlsCert", undefined],
  ["tlsTrustStore", "tlsCa", "tlsTrustStoreType"],
] as const;

/** @param listener undefined if its key is invalid. */
export function readBookieSecurity(
  config: Config,
  advertised: string,
  listener: Listener | undefined,
): BookieSecurity {
  adoptApacheKeys(config);
  const listeners = listener === undefined ? [] : [listener];
  const tls = readServerTls(config, {
    owners: [{ node: undefined, host: advertised, dials: true }],
    listeners,
  });
  const acceptsPlaintext = !config.get("tlsRequired");
  if (tls !== undefined && acceptsPlaintext && listener !== undefined) checkExposure(config, listener, false);
  if (listener !== undefined) checkClientAuth(config, listener, tls);
  if (!config.has("tlsCert"))
    for (const key of ["tlsRequired", "tlsClientAuthentication"] as const)
      if (config.has(key) && config.get(key))
        config.refuse(key, "This bookie has no certificate. Set tlsCert, tlsKey and tlsCa.");
  return { tls: tls && { ...tls, acceptsPlaintext }, access: readClusterAccess(config, tls) };
}

/** Translates BookKeeper's TLS keys into ours. */
function adoptApacheKeys(config: Config): void {
  // BookKeeper's sample file spells an unset key as `null`.
  const isSet = (key: keyof SecurityValues): boolean =>
    config.has(key) && config.setting(key).value.toLowerCase() !== "null";
  const adopt = (from: keyof SecurityValues, key: keyof TlsValues): void => {
    const { value, origin } = config.setting(from);
    config.set({ key, value, origin: `${from}, ${origin}` });
  };
  if (!isSet("tlsProviderFactoryClass")) {
    for (const [key] of apacheFiles)
      if (isSet(key))
        config.refuse(
          key,
          `To enable TLS, set tlsProviderFactoryClass=${apacheProvider}. Otherwise remove this line.`,
        );
    return;
  }
  if (config.get("tlsProviderFactoryClass") !== apacheProvider)
    return config.wrong("tlsProviderFactoryClass", apacheProvider);
  for (const [key, ours, typeKey] of apacheFiles) {
    if (config.has(ours)) {
      if (isSet(key)) config.refuse(key, `${ours} is set too. Remove one of the two.`);
    } else if (typeKey !== undefined && config.get(typeKey).toUpperCase() !== "PEM")
      config.refuse(
        typeKey,
        `Only PEM files can be read. Convert ${key} (keytool -importkeystore, then openssl pkcs12 -nodes), and set ${typeKey}=PEM.`,
      );
    else if (isSet(key)) adopt(key, ours);
    else config.missing(key, ", since tlsProviderFactoryClass is given");
  }
  if (!config.has("tlsClientAuth")) adopt("tlsClientAuthentication", "tlsClientAuth");
}
