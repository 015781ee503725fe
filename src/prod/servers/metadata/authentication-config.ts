import { LogError } from "../../../core/base/errors.ts";
import { type Identity, isDistinguishedName, type ProvidedScheme } from "../../../core/metadata/acl.ts";
import type { AuthenticationPolicy } from "../../../core/metadata/authentication.ts";
import { readUsers } from "../../platform/tls/jaas.ts";
import type { ReaderOf } from "../../runtime/config/reader.ts";
import { anyText, apachePath, type RulesOf, trueOrFalse } from "../../runtime/config/rules.ts";

const jaasKey = "java.security.auth.login.config";
const x509SuperKey = "X509AuthenticationProvider.superUser";

interface AuthenticationValues {
  "authProvider.N": string;
  "authProvider.sasl": string;
  "authProvider.x509": string;
  "java.security.auth.login.config": string;
  "sasl.serverconfig": string;
  superUser: string;
  "superUser.N": string;
  "X509AuthenticationProvider.superUser": string;
  sessionRequireClientSASLAuth: boolean;
  requireClientAuthScheme: string;
  "enforce.auth.enabled": boolean;
  "enforce.auth.schemes": string;
}

/** ZooKeeper's keys for logins and certificate identities. */
export const authenticationRules: RulesOf<AuthenticationValues> = {
  "authProvider.N": anyText(),
  "authProvider.sasl": anyText(),
  "authProvider.x509": anyText(),
  "java.security.auth.login.config": apachePath("a JAAS file"),
  "sasl.serverconfig": anyText("Server"),
  superUser: anyText(),
  "superUser.N": anyText(),
  "X509AuthenticationProvider.superUser": anyText(),
  sessionRequireClientSASLAuth: trueOrFalse(false),
  requireClientAuthScheme: anyText(),
  "enforce.auth.enabled": trueOrFalse(false),
  "enforce.auth.schemes": anyText(),
};

type Config = ReaderOf<AuthenticationValues>;

const providerClass =
  /^(?:org\.apache\.zookeeper\.server\.auth\.)?(sasl|x509|digest|ip)(?:AuthenticationProvider)?$/i;

/** @param hasSecurePort whether clients can present certificates. */
export function readAuthentication(config: Config, hasSecurePort: boolean): AuthenticationPolicy {
  const schemes = schemesOf(config, hasSecurePort);
  return {
    schemes,
    passwords: passwordsOf(config),
    superUsers: superUsersOf(config, schemes),
    required: requiredOf(config, schemes),
  };
}

function schemesOf(config: Config, hasSecurePort: boolean): readonly ProvidedScheme[] {
  const schemes = new Set<ProvidedScheme>(config.has(jaasKey) ? ["sasl"] : []);
  const named = ["authProvider.sasl", "authProvider.x509"].map((key) => config.setting(key));
  for (const { key, value } of [...config.numbered("authProvider.N"), ...named]) {
    if (value === "") continue;
    const scheme = providerClass.exec(value)?.[1]?.toLowerCase();
    if (scheme === undefined)
      config.wrong(
        key,
        "ZooKeeper's SASLAuthenticationProvider or X509AuthenticationProvider; plug-ins cannot be loaded",
      );
    else if (scheme === "sasl" && !config.has(jaasKey))
      config.refuse(key, `SASL needs users: set ${jaasKey} to a JAAS file. Kerberos is not supported.`);
    else if (scheme === "x509" && !hasSecurePort)
      config.refuse(
        key,
        "Clients present certificates only on secureClientPort. Set it, with tlsCert, tlsKey and tlsCa.",
      );
    else if (scheme === "x509") schemes.add(scheme);
  }
  return [...schemes];
}

function passwordsOf(config: Config): ReadonlyMap<string, string> {
  const file = config.valid(jaasKey);
  if (!file) return new Map();
  try {
    return readUsers(file, config.get("sasl.serverconfig"));
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    config.refuse(jaasKey, error.message);
    return new Map();
  }
}

const howToEnable: { readonly [scheme in ProvidedScheme]: string } = {
  sasl: `SASL is not enabled: set ${jaasKey} to a JAAS file.`,
  x509: "Certificate identities are not enabled: set authProvider.x509=x509.",
};

function superUsersOf(config: Config, schemes: readonly ProvidedScheme[]): readonly Identity[] {
  const users: Identity[] = [];
  const settings = [
    config.setting("superUser"),
    ...config.numbered("superUser.N"),
    config.setting(x509SuperKey),
  ];
  for (const { key, value } of settings) {
    if (value === "") continue;
    const scheme = key === x509SuperKey ? "x509" : "sasl";
    if (!schemes.includes(scheme)) config.refuse(key, howToEnable[scheme]);
    else if (scheme === "sasl") users.push({ scheme, id: value });
    else if (!isDistinguishedName(value))
      config.wrong(key, "a subject such as CN=admin,OU=admin,O=quorumlog");
    // keytool and openssl print spaces around the separators.
    else users.push({ scheme, id: value.replace(/(?<!\\) *(?<!\\)([,=]) */g, "$1") });
  }
  return users;
}

function requiredOf(config: Config, schemes: readonly ProvidedScheme[]): readonly string[] {
  const checked = (key: string, list: string): readonly string[] => {
    const required = list.toLowerCase().split(/\s*,\s*/);
    for (const scheme of required) {
      if (scheme === "sasl" || scheme === "x509") {
        if (!schemes.includes(scheme)) config.refuse(key, howToEnable[scheme]);
      } else if (scheme === "digest" || scheme === "ip")
        config.warn(`${key} includes ${scheme}, which admits every client: only ACLs check such an identity`);
      else config.wrong(key, "sasl, x509 or digest, separated by commas");
    }
    return required;
  };
  if (config.get("sessionRequireClientSASLAuth")) return checked("sessionRequireClientSASLAuth", "sasl");
  if (config.get("enforce.auth.enabled")) {
    if (config.has("enforce.auth.schemes"))
      return checked("enforce.auth.schemes", config.get("enforce.auth.schemes"));
    config.refuse("enforce.auth.enabled", "Set enforce.auth.schemes to sasl, x509 or both.");
  }
  // Many guides recommend this key, although ZooKeeper ignores it. Obey the intent.
  if (config.has("requireClientAuthScheme"))
    return checked("requireClientAuthScheme", config.get("requireClientAuthScheme"));
  if (config.has("enforce.auth.schemes"))
    config.warn("enforce.auth.schemes has no effect without enforce.auth.enabled=true");
  return [];
}
