import { type ChannelOptions, experimental } from "@grpc/grpc-js";

const scheme = "quorumlog-abortable";
const signalOption = "quorumlog.signal";
const resolvedOption = "quorumlog.resolved";

/** Resolves names as the default resolver does, and adds the signal to each address. */
class AbortableResolver implements experimental.Resolver {
  private readonly dns: experimental.Resolver;

  constructor(
    target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const signal: AbortSignal = options[signalOption];
    // The library passes an address to `net.connect` as its options.
    const withSignal = ({ addresses }: experimental.Endpoint): experimental.Endpoint => ({
      addresses: addresses.map((address) => ({ ...address, signal })),
    });
    this.dns = experimental.createResolver(
      { ...target, scheme: "dns" },
      // The result for an IP address arrives even after `destroy`, and would make the closed channel connect.
      (result, ...rest) => {
        if (signal.aborted) return true;
        options[resolvedOption]?.();
        return listener(result.ok ? { ok: true, value: result.value.map(withSignal) } : result, ...rest);
      },
      // The query for a service configuration, a TXT record, cannot be aborted.
      { ...options, "grpc.service_config_disable_resolution": 1 },
    );
  }

  static getDefaultAuthority(target: experimental.GrpcUri): string {
    return target.path;
  }

  updateResolution(): void {
    this.dns.updateResolution();
  }

  destroy(): void {
    this.dns.destroy();
  }
}

experimental.registerResolver(scheme, AbortableResolver);

/**
 * The target and options of a direct gRPC channel whose sockets are destroyed when the signal is aborted. Closing a
 * channel does not close a socket that is still in its TCP or TLS handshake, which would keep the process alive.
 * @param resolved is called at the end of each lookup, whatever its result.
 */
export function abortableChannel(
  address: string,
  signal: AbortSignal,
  resolved?: () => void,
): { readonly target: string; readonly options: ChannelOptions } {
  // With `https_proxy` or a similar variable, the library would replace the target, and thus the resolver.
  return {
    target: `${scheme}:${address}`,
    options: { [signalOption]: signal, [resolvedOption]: resolved, "grpc.enable_http_proxy": 0 },
  };
}
