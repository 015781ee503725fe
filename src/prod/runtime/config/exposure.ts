import { isLoopback } from "../../platform/process/address.ts";
import type { ReaderOf } from "./reader.ts";

/** An address that a server listens on, and the key that sets it. */
export interface Listener {
  readonly key: string;
  readonly host: string;
}

/**
 * Checks a listener that has no TLS. Nothing is then encrypted or authenticated, so a server listens only on
 * loopback, unless `allowInsecure` is set.
 * @param canUseTls whether configuring TLS would protect this listener.
 */
export function checkExposure(
  config: ReaderOf<{ allowInsecure: boolean }>,
  { key, host }: Listener,
  canUseTls: boolean,
): void {
  const isAllowed = config.get("allowInsecure");
  if (isLoopback(host)) return;
  if (isAllowed)
    return config.warn(
      `${host} (${key}) is reachable without encryption or authentication: allowInsecure is true`,
    );
  const tls = canUseTls ? " configure TLS (tlsCert, tlsKey, tlsCa)," : "";
  config.refuse(
    key,
    `Refusing to listen on ${host} without encryption or authentication. ` +
      `Use a loopback address such as 127.0.0.1,${tls} or set allowInsecure=true.`,
  );
}

/** Checks a listener with TLS whose server has no other way to authenticate its clients. */
export function checkClientAuth(
  config: Pick<ReaderOf<object>, "warn">,
  { key, host }: Listener,
  tls: { readonly clientAuth: boolean } | undefined,
): void {
  if (tls?.clientAuth === false && !isLoopback(host))
    config.warn(`any client that reaches ${host} (${key}) may read and write: tlsClientAuth is false`);
}
