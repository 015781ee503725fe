import { groupId, nodeId } from "#core/base/brand";
import type { TraceEvent } from "#core/io/trace";

export const group = groupId("g0");

export const leads = (node: string, term: number): TraceEvent => ({
  kind: "role",
  node: nodeId(node),
  group,
  term,
  role: "leader",
  leader: nodeId(node),
  lastIndex: 0,
  reason: "quorum",
});

export const fault = (node: string, name: string, detail = ""): TraceEvent => ({
  kind: "fault",
  node: node === "" ? "" : nodeId(node),
  fault: name,
  detail,
});
