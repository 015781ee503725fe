/**
 * A host has no other programs. Packages that only ask about the machine or a tool's version expect that, so they
 * get ENOENT. Any other child process is refused: the test would pass without the work that it does.
 */
import type { Guest } from "../guest.ts";
import { type Binding, errno } from "../internals.ts";

const inquiry =
  /^\S+ (-v|-V|--version|version)( 2>.*)?$|^(\S*\/)?(getconf|ldd|uname|which|lsb_release|git (rev-parse|describe))( |$)/;
const fallback = /^(true|echo[^>|]*|)$/;

function spawn(guest: Guest, args: readonly string[]): number {
  const command = (args[1] === "-c" ? args.slice(2) : args).join(" ");
  const [first = "", ...rest] = command.replace(`${process.execPath} /`, "/").split(/\s*(?:;|&&|\|\||\n)\s*/);
  if (!inquiry.test(first) || !rest.every((next) => inquiry.test(next) || fallback.test(next)))
    guest.refuse("node:child_process");
  guest.host.timeline.note(
    guest.host.name,
    `cannot run \`${command}\` (ENOENT): a simulated host has no other programs`,
  );
  return errno("ENOENT");
}

type SpawnOptions = { readonly args: readonly string[] };

export function spawnSyncBinding(guest: Guest): Binding {
  return {
    spawn: ({ args }: SpawnOptions) =>
      guest.realm.adopt({ error: spawn(guest, args), status: null, signal: null, output: null, pid: 0 }),
  };
}

export function processWrapBinding(guest: Guest): Binding {
  class Process {
    spawn(_file: string, args: readonly string[]): number {
      return spawn(guest, args);
    }

    kill(): number {
      return errno("ESRCH");
    }

    close(): void {}

    ref(): void {}

    unref(): void {}
  }
  return { Process, getEnvPairs: () => Object.entries(guest.process.env).map((pair) => pair.join("=")) };
}
