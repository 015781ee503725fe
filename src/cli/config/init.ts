import * as fs from "node:fs";
import * as path from "node:path";
import { Command } from "commander";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage } from "../../prod/platform/process/host-error.ts";
import { homeVariable, root } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { runCommander } from "../command/commander.ts";

/** Identifies the scripts that this command may replace. */
const header = "#!/bin/sh\n# Written by quorumlog init.\n";

/** The paths that DistributedLog's guide uses, and their targets. */
const links = {
  "distributedlog-service/bin": "../bin",
  "distributedlog-service/conf": "../conf",
  "distributedlog-tutorials/distributedlog-basic/bin": "../../bin",
};

export function initProgram(): Command {
  return new Command("quorumlog init")
    .description(
      "Create a directory with bin and conf, laid out as Apache's deployment guides expect. " +
        "Its daemons keep their pid files and logs there. Existing configuration files are kept.",
    )
    .argument("<directory>", "the directory; it is created if necessary");
}

/** The files under a directory, relative to it. */
function filesUnder(directory: string): readonly string[] {
  return fs
    .readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => fs.statSync(path.join(directory, name)).isFile());
}

function scaffold(home: string): void {
  const scripts = filesUnder(path.join(root, "bin"));
  const foreign = scripts
    .map((name) => path.join(home, "bin", name))
    .find((file) => fs.existsSync(file) && !fs.readFileSync(file, "utf8").startsWith(header));
  if (foreign !== undefined) throw new Error(`${foreign} already exists; choose another directory`);
  const prepared = (name: string): string => {
    fs.mkdirSync(path.dirname(path.join(home, name)), { recursive: true });
    return path.join(home, name);
  };
  for (const name of scripts) {
    const call = `exec sh ${quoted(path.join(root, "bin", name))} "$@"`;
    const text = `${header}export ${homeVariable}=${quoted(home)}\n${call}\n`;
    fs.writeFileSync(prepared(`bin/${name}`), text, { mode: 0o755 });
  }
  for (const name of filesUnder(path.join(root, "conf"))) {
    const file = prepared(`conf/${name}`);
    // A copy would inherit the mode of a read-only installation.
    if (!fs.existsSync(file)) fs.writeFileSync(file, fs.readFileSync(path.join(root, "conf", name)));
  }
  for (const [name, target] of Object.entries(links))
    if (!fs.existsSync(prepared(name))) fs.symlinkSync(target, path.join(home, name));
}

/** `quorumlog init DIRECTORY`. @returns the exit code. */
export async function initCommand(args: readonly string[]): Promise<number> {
  const program = initProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const home = path.resolve(program.args[0] ?? "");
  try {
    scaffold(home);
  } catch (error) {
    process.stderr.write(`quorumlog init: ${hostMessage(error as Error)}\n`);
    return exitCodes.failed;
  }
  process.stdout.write(
    `${home} is ready. To follow a guide:\n  cd ${quoted(home)} && export DL_HOME="$PWD"\n`,
  );
  return exitCodes.ok;
}
