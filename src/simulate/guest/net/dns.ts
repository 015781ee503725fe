import { isIP } from "node:net";
import type { Micros } from "../../../core/base/units.ts";
import { ignoring, pick } from "../bindings/parts.ts";
import type { Guest } from "../guest.ts";
import { type Binding, errno, realBinding } from "../internals.ts";

interface Request {
  oncomplete(status: number | string, ...results: unknown[]): void;
}

const delayMin: Micros = 100;
const delaySpread: Micros = 400;
const ttlSeconds = 60;

/** Name resolution. Each host has one A and one PTR record, and no other name exists. */
export function dnsBinding(guest: Guest): Binding {
  const { realm, host } = guest;
  const addressOf = (name: string): string | undefined => {
    const label = name.toLowerCase().replace(/\.$/, "");
    if (isIP(name) !== 0) return name;
    return label === "localhost" ? "127.0.0.1" : host.peers.get(label)?.ip;
  };
  const answer = (request: Request, ...outcome: Parameters<Request["oncomplete"]>): number => {
    guest.later(delayMin + (guest.draw() % delaySpread), () => request.oncomplete(...outcome));
    return 0;
  };

  const getaddrinfo = (request: Request, name: string, family: number): number => {
    const address = addressOf(name);
    if (address !== undefined && (family === 0 || family === isIP(address)))
      return answer(request, 0, realm.Array.of(address));
    if (address === undefined) host.timeline.unresolved(host.name, name);
    return answer(request, errno("EAI_NONAME"), null);
  };

  const nameAt = (address: string): string | undefined => {
    const ip = address.replace(/^::ffff:/, "");
    return ip === "::1"
      ? "localhost"
      : ["localhost", ...host.peers.keys()].find((name) => addressOf(name) === ip);
  };
  const getHostByAddr = (request: Request, address: string): number => {
    if (isIP(address) === 0) return errno("EINVAL");
    const name = nameAt(address);
    return name === undefined ? answer(request, "ENOTFOUND") : answer(request, 0, realm.Array.of(name));
  };
  // A host has no /etc/services, so a service is known by its port.
  const getnameinfo = (request: Request, address: string, port: number): number => {
    const name = nameAt(address);
    return name === undefined ? answer(request, errno("EAI_NONAME")) : answer(request, 0, name, String(port));
  };

  const query = (type: string) => (request: Request, name: string) => {
    const address = addressOf(name);
    if (address === undefined && type === "queryA") host.timeline.unresolved(host.name, name);
    if (address === undefined) return answer(request, "ENOTFOUND");
    if (type !== "queryA") return answer(request, "ENODATA");
    return answer(request, 0, realm.Array.of(address), realm.Array.of(ttlSeconds));
  };
  const { ChannelWrap: Real } = realBinding<{ ChannelWrap: { prototype: object } }>("cares_wrap");
  const queries = Object.getOwnPropertyNames(Real.prototype).filter((name) => name.startsWith("query"));
  class ChannelWrap {}
  Object.assign(ChannelWrap.prototype, {
    ...Object.fromEntries(queries.map((name) => [name, query(name)])),
    ...ignoring(["cancel", "setLocalAddress"]),
    getServers: () => new realm.Array(),
    // Every server would give the same answers.
    setServers: () => 0,
    getHostByAddr,
  });

  return {
    ...pick("cares_wrap", ["canonicalizeIP", "convertIpv6StringToBuffer"]),
    getaddrinfo,
    getnameinfo,
    ChannelWrap,
    GetAddrInfoReqWrap: class {},
    GetNameInfoReqWrap: class {},
    QueryReqWrap: class {},
  };
}
