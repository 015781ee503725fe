import type { NodeId } from "../../core/base/brand.ts";
import { mebibyte } from "../../core/base/units.ts";
import type { RecoverableLog } from "../../prod/maintenance/copy-log/new-group.ts";

/** What the command is about to do. */
export interface Plan {
  readonly data: string;
  readonly from: string;
  /** The new group's first node. */
  readonly node: NodeId;
  readonly remains: RecoverableLog;
  /** The last entry of the new log. */
  readonly last: number;
  /** The disk space that it needs at most. */
  readonly bytes: number;
}

export function planText({ data, from, node, remains, last, bytes }: Plan): string {
  const { first, group } = remains;
  return `${node} will start a new group ${group}, with entries ${first} to ${last} of ${from}:
- It is the only voter at first. Nodes of the former group are refused until they join with empty directories.
- Entries that existed only on the lost nodes are gone. The last entries may never have been committed.
- Any existing log in ${data} is set aside there, not deleted. The new one needs up to ${Math.ceil(bytes / mebibyte)} MiB of disk space.
`;
}

/** @param former the path of the log that was set aside. */
export function outcomeText({ data, node }: Plan, former: string | undefined): string {
  const aside =
    former === undefined
      ? ""
      : `The previous log was moved to ${former}: remove it when it is no longer needed.\n`;
  return `${data} is the directory of a new group's first node, ${node}.
Start it now, then the others with empty directories.\n${aside}`;
}
