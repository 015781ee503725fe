import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { program } from "../support/cluster.ts";
import { GuideShell } from "../support/guide-shell.ts";

export interface Container {
  /** Its host name, which the others can resolve. */
  readonly name: string;
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string | number>>;
  /** The directory that replaces /etc/quorumlog, if it is not `secrets`. */
  readonly secret?: string;
  readonly restartsOnFailure?: boolean;
}

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

/**
 * Emulates a container engine. Each container gets its own network namespace and host name, and its own
 * directories in place of /tmp and /var/lib/quorumlog. The shell's namespace is the client's machine.
 */
export class Containers {
  private readonly shell = GuideShell.open();
  private readonly names: string[] = [];
  /** Replaces /etc/quorumlog. */
  readonly secrets = path.join(this.shell.home, "secrets");

  static async open(): Promise<Containers> {
    const containers = new Containers();
    const { home } = containers.shell;
    fs.mkdirSync(`${home}/bin`);
    const launcher = `#!/bin/sh\nexec ${quoted(process.execPath)} ${quoted(program)} "$@"\n`;
    fs.writeFileSync(`${home}/bin/quorumlog`, launcher, { mode: 0o755 });
    fs.writeFileSync(`${home}/hosts`, "127.0.0.1 localhost\n");
    await containers.type(
      `export PATH=${home}/bin:$PATH && mount -t tmpfs none /run && mount --bind ${home}/hosts /etc/hosts`,
    );
    await containers.type(
      "ip link add lan type bridge && ip addr add 10.9.0.100/24 dev lan && ip link set lan up",
    );
    return containers;
  }

  /** Runs a command on the client's machine. @returns its output. */
  async type(command: string): Promise<string> {
    const { code, output } = await this.shell.type(command);
    const logs = code === 0 ? "" : (await this.shell.type("tail -n 3 *.log")).output;
    expect(code, `${command}\n${output}\n${logs}`).to.equal(0);
    return output;
  }

  /** Waits until a command succeeds. */
  async until(command: string): Promise<void> {
    const wait = `timeout 55 bash -c ${quoted(`until ${command}; do sleep 0.3; done`)}`;
    // The shell allows a command one minute, which three hosts on a busy machine can exceed.
    if ((await this.shell.type(wait)).code !== 0) await this.type(wait);
  }

  async start(containers: readonly Container[]): Promise<void> {
    for (const { name } of containers) await this.connect(name);
    for (const container of containers) {
      const { name, restartsOnFailure } = container;
      const line = this.inside(name, ["sh", "-c", `exec ${this.commandLine(container)}`]);
      const supervised = restartsOnFailure ? `until ${line}; do sleep 1; done` : line;
      await this.type(`{ ${supervised} > ${name}.log 2>&1 & }`);
    }
  }

  /** A command line that runs a command in a container. */
  inside(name: string, command: readonly string[]): string {
    const line = quoted(`hostname ${name} && exec ${command.map(quoted).join(" ")}`);
    return `ip netns exec ${this.namespace(name)} unshare --uts sh -c ${line}`;
  }

  /** A command line that runs a container's command wherever it is typed. */
  commandLine({ name, command, environment, secret = this.secrets }: Container): string {
    const root = path.join(this.shell.home, name);
    for (const directory of ["tmp", "data"]) fs.mkdirSync(`${root}/${directory}`, { recursive: true });
    const variables = Object.entries(environment).map(([key, value]) => `${key}=${value}`);
    const words = ["env", ...variables, ...command].map((word) =>
      word
        .replaceAll("/tmp/", `${root}/tmp/`)
        .replaceAll("/var/lib/quorumlog", `${root}/data`)
        .replaceAll("/etc/quorumlog", secret),
    );
    return words.map(quoted).join(" ");
  }

  private namespace(name: string): string {
    return `host${this.names.indexOf(name) + 1}`;
  }

  private async connect(name: string): Promise<void> {
    const address = `10.9.0.${this.names.push(name)}`;
    const host = this.namespace(name);
    fs.appendFileSync(`${this.shell.home}/hosts`, `${address} ${name}\n`);
    await this.type(
      [
        `ip netns add ${host} && ip link add to${host} type veth peer name eth0 netns ${host}`,
        `ip link set to${host} master lan up && ip -n ${host} addr add ${address}/24 dev eth0`,
        `ip -n ${host} link set eth0 up && ip -n ${host} link set lo up`,
      ].join(" && "),
    );
  }

  close(): Promise<void> {
    return this.shell.close();
  }
}
