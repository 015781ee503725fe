import { LogError } from "../../core/base/errors.ts";
import { type Host, hostsText } from "../platform/process/hosts.ts";
import { checkOwnHost } from "../platform/wire/own-host.ts";

/**
 * Finds this machine among the hosts.
 * @throws LogError unavailable while none is an address of this machine, bad-configuration if several are.
 */
export async function ownPosition(hosts: readonly Host[]): Promise<number> {
  const checks = await Promise.allSettled(hosts.map(({ name }) => checkOwnHost(name)));
  const [own, another] = checks.flatMap(({ status }, position) => (status === "fulfilled" ? [position] : []));
  if (own === undefined)
    throw new LogError("unavailable", `none of ${hostsText(hosts)} is an address of this machine`);
  if (another === undefined) return own;
  throw new LogError(
    "bad-configuration",
    `several of ${hostsText(hosts)} are addresses of this machine: pass --self with its position, counted from 0`,
  );
}
