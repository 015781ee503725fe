import type { Metadata, Znode } from "../io/metadata.ts";
import { type Address, isDialable } from "../io/network.ts";

/**
 * Lists the client ports of an ensemble of our servers, with a line `NODE,PLAIN,SECURE` for each member, or `NODE`
 * while they are unknown. It can be read and watched, but is not part of the tree. `/zookeeper/config` cannot serve this
 * purpose: it has no TLS ports, and Curator replaces its connection string with any addresses that it finds there.
 */
export const serversPath = "/zookeeper/quorumlog-servers";
const listedServersMax = 32;

/** The servers that a ZooKeeper client connects to: the configured ones, and the present members of their ensemble. */
export class ServerList {
  private readonly configured: Address[];
  /** By node. */
  private members = new Map<string, Address>();
  /** The configured addresses that a member has had. Others may be aliases, or lead through a load balancer. */
  private readonly everListed = new Set<Address>();
  /** The attempts of this round, oldest first. */
  private tried: Address[] = [];

  /** @param start any number. It selects the first server, to spread the clients. */
  constructor(configured: readonly Address[], start: number) {
    const first = start % configured.length;
    this.configured = [...configured.slice(first), ...configured.slice(0, first)];
  }

  /** In order of preference. This client may have no route to the members' own addresses. */
  get addresses(): readonly Address[] {
    const listed = [...this.members.values()];
    const current = this.configured.filter(
      (address) => listed.includes(address) || !this.everListed.has(address),
    );
    return [...new Set([...current, ...listed, ...this.configured])];
  }

  get hasSeveral(): boolean {
    return this.configured.length > 1 || this.members.size > 1;
  }

  next(): Address {
    const { addresses, configured } = this;
    if (addresses.every((address) => this.tried.includes(address))) this.tried = [];
    const next = addresses.find((address) => !this.tried.includes(address)) ?? "";
    this.tried.push(next);
    if (configured.includes(next)) configured.push(...configured.splice(configured.indexOf(next), 1));
    return next;
  }

  /** Keeps the members up to date. The caller must be able to recognize another ensemble at one of their addresses. */
  follow(metadata: Pick<Metadata, "get" | "onSession">, port: "plain" | "secure"): void {
    let isWatching = false;
    const received = (error: Error | undefined, znode: Znode): void => {
      // Apache's servers and standalone ones have no list. The next connection asks again.
      if (error !== undefined) isWatching = false;
      else this.update(new TextDecoder().decode(znode.data), port);
    };
    const read = (): void => {
      isWatching = true;
      metadata.get(serversPath, received, read);
    };
    metadata.onSession((state) => {
      if (state !== "connected") return;
      this.tried = this.tried.slice(-1);
      if (!isWatching) read();
    });
  }

  private update(text: string, port: "plain" | "secure"): void {
    const previous = this.members;
    this.members = new Map();
    for (const line of text.split("\n", listedServersMax)) {
      const [node = "", plain, secure] = line.split(",");
      const address = { plain, secure }[port] ?? previous.get(node) ?? "";
      if (!isDialable(address)) continue;
      this.members.set(node, address);
      if (this.configured.includes(address)) this.everListed.add(address);
    }
  }
}
