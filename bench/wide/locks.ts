import { addressList, metadataServers } from "#harness/servers/roles";
import { startAll } from "#harness/servers/server";
import type { LockClient } from "#prod/index";
import { type Cases, closing, each, type Group, newName, type Prepare, repeating } from "./case.ts";

export function lockCases(client: LockClient): Cases {
  const cycle = async (name: string): Promise<void> => await (await client.acquire(name)).release();
  const contending: Prepare = async (count) => {
    const name = newName();
    return () => each(count, count, () => cycle(name));
  };
  return {
    "acquire and release, one name": repeating(50, 1, () => cycle("one")),
    "acquire and release, 64 new names at once": repeating(200, 64, () => cycle(newName())),
    "acquire and release, all wait for one name": { count: 50, prepare: contending },
  };
}

export const locks: Group = async (build) => {
  const servers = await metadataServers(build.processes, 3);
  await startAll(servers);
  return lockCases(closing(build, new build.clients.LockClient({ zkServers: addressList(servers, ",") })));
};
