import * as net from "node:net";
import { LogError } from "../../../core/base/errors.ts";
import { isLoopback } from "../process/address.ts";
import { listenError } from "./listen-error.ts";

/** These end once DNS is up to date, or an interface is up. */
const transientCodes: readonly string[] = ["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN", "EAI_FAIL"];

/** By name. Another lookup could reach a DNS cache that still has the previous address. */
const checked = new Map<string, string>();

/** The address to bind for a host. */
export function bindHost(host: string): string {
  return checked.get(host) ?? host;
}

/** @throws LogError unavailable, while the host is not an address of this machine. Listening reports any other problem. */
export async function checkOwnHost(host: string): Promise<void> {
  if (isLoopback(host) || host === "0.0.0.0" || host === "::") return;
  const server = net.createServer((socket) => socket.destroy());
  const error = await new Promise<NodeJS.ErrnoException | undefined>((resolve) =>
    server.once("error", resolve).listen({ host, port: 0 }, () => resolve(undefined)),
  );
  if (error === undefined) {
    if (net.isIP(host) === 0) checked.set(host, (server.address() as net.AddressInfo).address);
    server.close();
  } else if (transientCodes.includes(error.code ?? ""))
    throw new LogError("unavailable", listenError(host, error).message);
}
