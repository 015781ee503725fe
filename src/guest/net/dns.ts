import { isIP } from "node:net";
import type { Micros } from "../../core/base/units.ts";
import { ignoring, pick, refusal } from "../bindings/parts.ts";
import type { Guest } from "../guest.ts";
import { type Binding, errno, realBinding } from "../internals.ts";

interface Request {
  oncomplete(status: number | string, ...results: unknown[]): void;
}

const delayMin: Micros = 100;
const delaySpread: Micros = 400;
const ttlSeconds = 60;

/** Name resolution. Each host has one A record, and no other name exists. */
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
    setServers: refusal(guest, "dns.setServers"),
    getHostByAddr: refusal(guest, "dns.reverse"),
  });

  return {
    ...pick("cares_wrap", ["canonicalizeIP", "convertIpv6StringToBuffer"]),
    getaddrinfo,
    getnameinfo: refusal(guest, "dns.lookupService"),
    ChannelWrap,
    GetAddrInfoReqWrap: class {},
    GetNameInfoReqWrap: class {},
    QueryReqWrap: class {},
  };
}
