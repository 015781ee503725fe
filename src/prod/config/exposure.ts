import { LogError } from "../../core/base/errors.ts";
import { isLoopback } from "../base/address.ts";

/** Where a server is about to listen. */
export interface ListenSetting {
  /** The configuration key that sets the host. */
  readonly key: string;
  readonly host: string;
  readonly hasTls: boolean;
  readonly allowInsecure: boolean;
}

/** An insecure listener is either explicitly allowed, with a warning, or refused. */
export type Exposure =
  | { readonly warning: string; readonly allowed?: undefined }
  /** The allowed values, for the error message. */
  | { readonly allowed: string };

/**
 * Without TLS nothing is encrypted or authenticated, so a server listens only on loopback unless
 * `allowInsecure` is set.
 * @returns undefined if nothing is exposed.
 */
export function exposureOf({ key, host, hasTls, allowInsecure }: ListenSetting): Exposure | undefined {
  if (hasTls || isLoopback(host)) return undefined;
  if (allowInsecure)
    return {
      warning: `${host} (${key}) is reachable without encryption or authentication: allowInsecure is true`,
    };
  return {
    allowed: "a loopback address, or any address with TLS (tlsCert, tlsKey, tlsCa) or allowInsecure=true",
  };
}

/**
 * The same check for a server that does not collect a list of problems.
 * @returns a warning to log, if any.
 * @throws LogError bad-configuration if the address is refused.
 */
export function checkExposure(setting: ListenSetting): string | undefined {
  const exposure = exposureOf(setting);
  if (exposure?.allowed === undefined) return exposure?.warning;
  throw new LogError("bad-configuration", `${setting.key} is ${setting.host}; allowed: ${exposure.allowed}`);
}
