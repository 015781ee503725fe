import { shortLivedJvm } from "#harness/java";
import type { GuideShell } from "../../e2e/support/guide-shell.ts";

/** Apache's Java clients and its `mqadmin`, in the network of a shell. Tests control the clients through `RocketClients.java`. */
export class RocketClients {
  private readonly shell: GuideShell;
  private readonly classPath: string;
  private asked = 0;

  private constructor(shell: GuideShell, classPath: string) {
    this.classPath = classPath;
    this.shell = shell;
  }

  static async start(shell: GuideShell, classPath: string): Promise<RocketClients> {
    const options = `-Xmx512m ${shortLivedJvm.join(" ")} -Duser.home=$PWD -cp ${classPath}`;
    await shell.type("mkfifo asked && touch answered");
    await shell.type(
      `java ${options} RocketClients 127.0.0.1:9876 127.0.0.1:8081 < asked > answered 2> complained & exec 9> asked`,
    );
    const clients = new RocketClients(shell, classPath);
    await clients.run("hello");
    return clients;
  }

  /** @param words a command of `RocketClients.java`. @throws Error with what went wrong. */
  async run<T = unknown>(...words: readonly (string | number)[]): Promise<T> {
    this.asked += 1;
    const command = words.join(" ");
    await this.shell.type(`echo '${command}' >&9`);
    for (const late = performance.now() + 120_000; performance.now() < late;) {
      const { output } = await this.shell.type(`sleep 0.1; sed -n ${this.asked}p answered`);
      if (output === "") continue;
      const { ok, error } = JSON.parse(output) as { ok: T; error?: string };
      if (error === undefined) return ok;
      throw new Error(`${command}: ${error}`);
    }
    const { output } = await this.shell.type("tail -n 20 complained");
    throw new Error(`${command}: no answer\n${output}`);
  }

  /** Apache's own `mqadmin`. */
  async admin(command: string): Promise<string> {
    const options = `-Xmx128m ${shortLivedJvm.join(" ")} -Duser.home=$PWD -Drocketmq.home.dir=$PWD -cp ${this.classPath}`;
    const program = "org.apache.rocketmq.tools.command.MQAdminStartup";
    return (await this.shell.type(`java ${options} ${program} ${command} -n 127.0.0.1:9876`)).output;
  }
}
