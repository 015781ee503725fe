import { listedMax } from "../status/report.ts";

/**
 * Finds the servers that a proxy cannot reach. They may well respond to `quorumlog status`, which has another path
 * through the network, and other credentials.
 */
export class DependencyProbes {
  private readonly probe: (server: string, done: (responds: boolean) => void) => void;
  private readonly inFlight = new Set<string>();
  /** The result of the last probe of each server. */
  private readonly results = new Map<string, boolean>();

  /** @param probe must have a time limit. */
  constructor(probe: (server: string, done: (responds: boolean) => void) => void) {
    this.probe = probe;
  }

  get unreachable(): readonly string[] {
    return [...this.results].flatMap(([server, responds]) => (responds ? [] : [server])).slice(0, listedMax);
  }

  /**
   * Probes the servers that the proxy needs now, and forgets the others.
   * @param isSuspect whether to probe a server that responded the last time.
   */
  check(servers: readonly string[], isSuspect: (server: string) => boolean = () => true): void {
    const needed = new Set(servers);
    for (const server of this.results.keys()) if (!needed.has(server)) this.results.delete(server);
    for (const server of needed) {
      if (this.inFlight.has(server) || (this.results.get(server) === true && !isSuspect(server))) continue;
      this.inFlight.add(server);
      this.probe(server, (responds) => {
        this.inFlight.delete(server);
        this.results.set(server, responds);
      });
    }
  }
}
