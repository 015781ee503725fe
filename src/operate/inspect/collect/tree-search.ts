import { LogError } from "../../../core/base/errors.ts";
import { isMetadataFault } from "../../../core/io/metadata.ts";
import { type Binding, decodeBinding } from "../../../core/stream/binding.ts";
import { proxiesNode } from "../../../core/stream/proxy-members.ts";
import { defaultLedgersRoot, defaultNamespacePath } from "../../../prod/platform/process/defaults.ts";
import type { MetadataSession } from "./metadata-session.ts";

/** Where bookies and write proxies register. */
export interface TreeLayout {
  readonly roots: ReadonlySet<string>;
  /** By path, with its own or its inherited binding. */
  readonly namespaces: ReadonlyMap<string, Binding | undefined>;
  /** The znodes that the credentials may not read. */
  readonly denied: readonly string[];
}

/** The tree may hold millions of znodes of other applications, so the search is bounded. */
const depthMax = 5;
const childrenMax = 100;
const znodesMax = 1_000;

interface Place {
  readonly path: string;
  readonly inherited?: Binding | undefined;
}

/** Searches the top of the tree for bookie clusters and namespaces. @param named paths to examine in any case. */
export async function searchTree(session: MetadataSession, named: readonly string[]): Promise<TreeLayout> {
  const roots = new Set<string>();
  const namespaces = new Map<string, Binding | undefined>();
  const denied: string[] = [];
  const seen = new Set(["/zookeeper"]);
  const examine = async ({ path, inherited }: Place): Promise<readonly Place[]> => {
    const below = path === "/" ? "" : path;
    const [znode, available, cookies, proxies] = await Promise.all([
      session.get(path),
      session.stat(`${below}/available/readonly`),
      session.stat(`${below}/INSTANCEID`),
      session.stat(`${below}/${proxiesNode}`),
    ]);
    if (znode === undefined) return [];
    if (available !== undefined && cookies !== undefined) {
      roots.add(path);
      return [];
    }
    const own = bindingIn(znode.data);
    if (own !== undefined || proxies !== undefined) namespaces.set(path, own ?? inherited);
    // The children of a namespace are streams, or nested namespaces.
    if (znode.stat.childrenCount > childrenMax || (inherited !== undefined && !namespaces.has(path)))
      return [];
    const names = znode.stat.childrenCount === 0 ? [] : ((await session.children(path)) ?? []);
    const places = names.map((name) => ({ path: `${below}/${name}`, inherited: own ?? inherited }));
    return own === undefined ? places : [...places, { path: own.bkLedgersPath }];
  };
  const unlessDenied = (place: Place): Promise<readonly Place[]> =>
    examine(place).catch((error: unknown) => {
      if (isMetadataFault(error, "not-authorised")) denied.push(place.path);
      else if (!isMetadataFault(error, "bad-arguments")) throw error;
      return [];
    });
  let level: readonly Place[] = [...named, "/ledgers", defaultLedgersRoot, defaultNamespacePath, "/"].map(
    (path) => ({ path }),
  );
  for (let depth = 0; depth <= depthMax; depth++) {
    const fresh = level.filter(({ path }) => seen.size < znodesMax && !seen.has(path) && seen.add(path));
    level = (await Promise.all(fresh.map(unlessDenied))).flat();
  }
  return { roots, namespaces, denied };
}

function bindingIn(data: Uint8Array): Binding | undefined {
  try {
    return data.length === 0 ? undefined : decodeBinding(data);
  } catch (error) {
    // Another application's data.
    if (error instanceof LogError || error instanceof TypeError) return undefined;
    throw error;
  }
}
