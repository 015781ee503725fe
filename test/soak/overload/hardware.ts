import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { projectRoot } from "#harness/project";
import type { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { slowBytesPerSecond } from "./basics.ts";
import { SlowLink } from "./slow-link.ts";

/** What limits the servers: a link each, one link for all, a disk each, or only the CPU. */
export type Bottleneck = "link" | "shared link" | "disk" | "none";

export interface Links {
  readonly inward: SlowLink;
  readonly outward: SlowLink;
}

/** Slow links and disks. They run at full speed until `limit` is called. */
export class Hardware {
  readonly bottleneck: Bottleneck;
  private readonly processes: Processes;
  private readonly links = new Map<Server, Links>();
  private readonly switchFile: string;
  private isLimited = false;

  constructor(processes: Processes, bottleneck: Bottleneck) {
    this.processes = processes;
    this.bottleneck = bottleneck;
    this.switchFile = processes.path("slow-disk");
  }

  limit(isOn: boolean): void {
    this.isLimited = isOn;
    if (isOn) fs.writeFileSync(this.switchFile, "");
    else fs.rmSync(this.switchFile, { force: true });
  }

  /** Puts the bottleneck in front of one port or directory of a server that is not started yet. */
  async apply(server: Server, port: number, directory: string = server.data): Promise<void> {
    if (this.bottleneck === "none") return;
    const preload = pathToFileURL(path.join(projectRoot, "dist/soak/overload/preload.js"));
    const { environment } = server;
    environment["NODE_OPTIONS"] = `${process.env["NODE_OPTIONS"] ?? ""} --import ${preload}`;
    if (this.bottleneck === "disk") {
      const root = this.processes.directory;
      environment["SLOW_DIRECTORY"] = fs.realpathSync(root) + directory.slice(root.length);
      environment["SLOW_SWITCH"] = this.switchFile;
      environment["SLOW_BYTES_PER_SECOND"] = `${slowBytesPerSecond}`;
      return;
    }
    environment["RELAYED_PORT"] = `${port}`;
    const shared = this.bottleneck === "shared link" ? [...this.links.values()][0] : undefined;
    const links = shared ?? { inward: this.newLink(), outward: this.newLink() };
    this.links.set(server, links);
    await this.relay(port, links);
  }

  /** @param server by default the first. */
  linksOf(server?: Server): Links {
    const links = server === undefined ? [...this.links.values()][0] : this.links.get(server);
    if (links === undefined) throw new Error("the server is not behind a slow link");
    return links;
  }

  private newLink(): SlowLink {
    const link = new SlowLink(() => this.isLimited);
    this.processes.onStop(() => link.close());
    return link;
  }

  private async relay(port: number, { inward, outward }: Links): Promise<void> {
    const options = { allowHalfOpen: true, noDelay: true };
    const relay = net.createServer(options, (outer) => {
      const inner = net.connect({ ...options, port, host: "127.0.0.2" });
      inward.carry(outer, inner);
      outward.carry(inner, outer);
    });
    this.processes.onStop(() => relay.close());
    await once(relay.listen(port, "127.0.0.1"), "listening");
  }
}
