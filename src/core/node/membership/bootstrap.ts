import { assert } from "../../base/assert.ts";
import type { NodeId } from "../../base/brand.ts";
import type { Stage } from "../../storage/format/identity.ts";

/**
 * Bootstraps a new group, and keeps a voter that lost its disk from voting again.
 *
 * A directory goes through these stages. Each is synced before it is announced.
 * 1. `empty`: newly created.
 * 2. `adopted`: it has the cluster's uuid. The voter with the lowest id proposes one once all voters have
 *    responded and are empty or adopted. The others adopt it under the same condition.
 * 3. `active`: all voters are known to have adopted it. Only now may the node vote.
 * 4. `wiped`: an empty directory that has seen an active voter. `active` proves that this voter had adopted
 *    the uuid too, so its data is lost. It accepts entries, but gets no vote until a configuration entry
 *    grants one (`member-step.ts`).
 *
 * The protocol resumes after a crash at any point: an adopted node waits to hear that all have adopted, or
 * that one is active.
 */
export interface BootstrapPeer {
  readonly stage: Stage;
  readonly cluster: string;
  /** The directory id that this voter, once active, has on record for us; "" if it has none. */
  readonly knowsSelfAs: string;
}

export type BootstrapStep =
  | { readonly change: "none"; readonly waitingFor: readonly NodeId[] }
  | { readonly change: "adopt"; readonly cluster: string }
  | { readonly change: "activate" }
  | { readonly change: "wiped"; readonly cluster: string }
  | { readonly change: "conflict"; readonly cluster: string; readonly with: NodeId };

export interface BootstrapView {
  readonly self: NodeId;
  /** Sorted. */
  readonly voters: readonly NodeId[];
  readonly stage: Stage;
  readonly cluster: string;
  readonly directoryId: string;
  /** The latest hello from each other voter; absent if it has not responded since the last restart. */
  readonly heard: ReadonlyMap<NodeId, BootstrapPeer>;
  /** The uuid to propose if this node is the proposer. */
  readonly proposal: string;
  readonly force: boolean;
  /** The node is joining an existing group. */
  readonly join: boolean;
}

/** Computes the directory's next stage. A pure function: the caller saves and announces the result. */
export function bootstrapStep(view: BootstrapView): BootstrapStep {
  if (view.stage === "active" || view.stage === "wiped") return { change: "none", waitingFor: [] };
  const others = view.voters.filter((voter) => voter !== view.self);
  const conflict = foreignCluster(view, others);
  if (conflict !== undefined) return conflict;
  const active = others.find((voter) => view.heard.get(voter)?.stage === "active");
  if (active !== undefined) return onActivePeer(view, active);
  if (view.join) return { change: "none", waitingFor: others };
  if (view.force) return force(view, others);
  const waitingFor = others.filter((voter) => !isFreshPeer(view.heard.get(voter)));
  if (waitingFor.length > 0) return { change: "none", waitingFor };
  return view.stage === "empty" ? adopt(view, others) : activate(view, others);
}

function isFreshPeer(peer: BootstrapPeer | undefined): boolean {
  return peer !== undefined && (peer.stage === "empty" || peer.stage === "adopted");
}

/** Two different clusters never merge. Seeing both means that an operator has mixed up directories. */
function foreignCluster(view: BootstrapView, others: readonly NodeId[]): BootstrapStep | undefined {
  let known = view.cluster;
  for (const voter of others) {
    const cluster = view.heard.get(voter)?.cluster ?? "";
    if (cluster === "") continue;
    if (known !== "" && known !== cluster) return { change: "conflict", cluster, with: voter };
    known = cluster;
  }
  return undefined;
}

function onActivePeer(view: BootstrapView, active: NodeId): BootstrapStep {
  const peer = view.heard.get(active);
  const cluster = peer?.cluster ?? "";
  assert(cluster !== "", "an active voter has a cluster");
  // The peer knows us by an earlier directory, which may have voted and whose data is lost.
  const replaced = peer?.knowsSelfAs !== "" && peer?.knowsSelfAs !== view.directoryId;
  if (view.stage === "adopted") return replaced ? { change: "wiped", cluster } : { change: "activate" };
  return view.force ? { change: "adopt", cluster } : { change: "wiped", cluster };
}

function force(view: BootstrapView, others: readonly NodeId[]): BootstrapStep {
  if (view.stage === "adopted") return { change: "activate" };
  const known = clusterOf(view, others);
  return { change: "adopt", cluster: known === "" ? view.proposal : known };
}

function adopt(view: BootstrapView, others: readonly NodeId[]): BootstrapStep {
  const known = clusterOf(view, others);
  if (known !== "") return { change: "adopt", cluster: known };
  const lowest = view.voters[0];
  if (lowest === view.self) return { change: "adopt", cluster: view.proposal };
  return { change: "none", waitingFor: lowest === undefined ? [] : [lowest] };
}

function activate(view: BootstrapView, others: readonly NodeId[]): BootstrapStep {
  const waitingFor = others.filter((voter) => view.heard.get(voter)?.stage !== "adopted");
  return waitingFor.length > 0 ? { change: "none", waitingFor } : { change: "activate" };
}

function clusterOf(view: BootstrapView, others: readonly NodeId[]): string {
  for (const voter of others) {
    const cluster = view.heard.get(voter)?.cluster ?? "";
    if (cluster !== "") return cluster;
  }
  return "";
}
