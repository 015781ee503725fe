import { decommissioningPath } from "../../../../core/ledger/metadata/switches.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import { type MetadataRule, metadataRule } from "./metadata-rules.ts";

const cookiePaths = /\/cookies\/[^/]+$/;

/** The preconditions for changing a bookie's cookie and its registration. */
export function cookieRules(cluster: LedgerCluster): readonly MetadataRule[] {
  const { root, ensemble } = cluster;
  const bookieAt = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
  /** By bookie: the zxid that created the mark which an operator deletes together with the cookie. */
  const finalMarks = new Map<string, number>();
  return [
    // A backup can be recognized only if the bookie has saved its previous write.
    metadataRule("set", cookiePaths, "valid-cookie", ({ path, version }) => {
      const saved = cluster.filesOf(bookieAt(path))?.cookieVersion;
      if (version < 0 || saved === version) return undefined;
      return {
        expected: `version ${version} in its synced watermark`,
        actual: `that has ${saved ?? "none"}`,
        about: `bookie ${bookieAt(path)}`,
      };
    }),
    metadataRule("remove", cookiePaths, "decommissioned-holds-nothing", ({ path }, { name }) => {
      const bookie = bookieAt(path);
      if (cluster.machineOf(bookie) === name) return undefined;
      const mark = ensemble.view(`${root}/${decommissioningPath(bookie)}`);
      if (mark !== undefined) return void finalMarks.set(bookie, mark.znode.czxid);
      return {
        expected: `the mark that makes ${cluster.machineOf(bookie)} read-only`,
        actual: "there is none",
        about: `bookie ${bookie}`,
      };
    }),
    metadataRule("create", /\/available\/[^/]+$/, "decommissioned-holds-nothing", ({ path }, { found }) => {
      const bookie = bookieAt(path);
      const hasSeenMark =
        Number(found.get(`${root}/${decommissioningPath(bookie)}`)) === finalMarks.get(bookie);
      if (!hasSeenMark || ensemble.view(`${root}/cookies/${bookie}`) !== undefined) return undefined;
      return {
        expected: "a cookie for a writable bookie",
        actual: "its decommissioning has deleted that",
        about: `bookie ${bookie}`,
      };
    }),
  ];
}
