import type { Role } from "../../../prod/platform/process/roles.ts";
import type { RaftGroup, Server } from "../snapshot.ts";

export const nouns: { readonly [role in Role]: string } = {
  log: "log node",
  metadata: "metadata server",
  bookie: "bookie",
  "write-proxy": "write proxy",
  broker: "broker",
  "name-server": "name server",
  "broker-proxy": "gRPC proxy",
};

/** Such as `log node n0`. */
export const called = ({ role, name }: Server): string => `${nouns[role]} ${name}`;

export const capital = (text: string): string =>
  text.startsWith("gRPC") ? text : text.charAt(0).toUpperCase() + text.slice(1);

export function groupTitle({ role, name }: RaftGroup): string {
  if (role === "metadata") return "the metadata service";
  if (role === "broker") return `broker group ${name}`;
  // A group that gives no report is named after its role.
  return name === "default" || name === role ? "the log" : `the log ${name}`;
}

export const counted = (count: number, singular: string, many = `${singular}s`): string =>
  `${count.toLocaleString("en-US")} ${count === 1 ? singular : many}`;

/** Such as `a, b and c`. */
export function listed(items: readonly string[], listedMax = 8): string {
  const shown =
    items.length > listedMax ? [...items.slice(0, listedMax), `${items.length - listedMax} more`] : items;
  return shown.length < 2 ? shown.join("") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

export function bytesText(bytes: number): string {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power === 0 ? `${bytes} B` : `${(bytes / 1_024 ** power).toFixed(1)} ${"KMGTP"[power - 1]}iB`;
}
