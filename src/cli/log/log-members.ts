import { LogError } from "../../core/base/errors.ts";
import type { LogClient, MemberStatus } from "../../prod/index.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { parseNodes } from "../../prod/platform/process/peer-list.ts";
import { suggestion } from "../../prod/platform/process/suggest.ts";
import { checkServerId, metadataGroup } from "../../prod/servers/metadata/data-directory.ts";
import { readClientTls } from "../command/client-tls.ts";
import type { LogRequest } from "./log-options.ts";
import { table, write } from "./log-output.ts";

type MembersRequest = Extract<LogRequest, { command: "members" | "add" | "remove" }>;

const reportMsMax = 1_000;

/** `log members`, `log add` and `log remove`. Each prints the resulting members. @returns the exit code. */
export async function members(
  client: LogClient,
  request: MembersRequest,
  signal: AbortSignal,
): Promise<number> {
  const { group, json } = request;
  const seen = await execute(client, request, { signal }).catch(async (error: unknown) => {
    if (
      request.command === "members" &&
      error instanceof LogError &&
      error.retry !== "never" &&
      !signal.aborted
    )
      await printLastKnown(request);
    throw error;
  });
  await write(json ? `${JSON.stringify({ group, members: seen.map(row) })}\n` : `${membersTable(seen)}\n`);
  return exitCodes.ok;
}

/** Without a leader, prints the members in the longest log among the nodes that respond. The command still fails. */
async function printLastKnown({ peers, group, json, tls }: MembersRequest): Promise<void> {
  const [{ Prober }, { plainAccess }] = await Promise.all([
    import("../../operate/inspect/collect/prober.ts"),
    import("../../prod/clients/common/cluster-access.ts"),
  ]);
  const access = { ...plainAccess, tls: tls && readClientTls(tls) };
  const prober = new Prober({ access, keys: undefined }, reportMsMax);
  const addresses = (parseNodes(peers) ?? []).flatMap(({ address, otherwise }) => [
    address,
    ...(otherwise ? [otherwise.address] : []),
  ]);
  const answers = await Promise.all(addresses.map((address) => prober.ask("grpc", address)));
  const [latest] = answers
    .flatMap(({ report }) => (report?.raft?.group === group ? [report.raft] : []))
    .sort((a, b) => b.commitIndex - a.commitIndex);
  if (latest === undefined) return;
  const reason = `as last known to ${latest.node}`;
  const known = latest.members.map(({ node: id, address, isVoter: vote }) => ({
    id,
    address,
    vote,
    directory: null,
    answers: null,
    lag: null,
    reason,
  }));
  const rows = known.map(({ id, address, vote }) =>
    [id, address, vote ? "yes" : "no", "", reason].map(escapeControls),
  );
  await write(`${json ? JSON.stringify({ group, members: known }) : table(head, rows)}\n`);
}

async function execute(
  client: LogClient,
  request: MembersRequest,
  options: { readonly signal: AbortSignal },
): Promise<readonly MemberStatus[]> {
  if (request.command === "add") {
    if (request.group === metadataGroup) checkServerId(request.node, await client.members(options));
    return await client.addMember(request.node, request.address, options);
  }
  const { command } = request;
  const seen = await client.members(options);
  if (command === "members") return seen;
  const { node } = request;
  if (seen.every((member) => member.node !== node)) throw notMemberError(node, seen);
  return await client.removeMember(node, options).catch((error: LogError) => {
    throw error.code === "no-quorum" ? removalError(node, seen, error) : error;
  });
}

/** Lists the members, because a repeated command may already have taken effect. */
function notMemberError(node: string, seen: readonly MemberStatus[]): LogError {
  const near = suggestion(
    node,
    seen.map((member) => member.node),
  );
  return new LogError("unknown-node", `${node} is not a member of the group.${near}`);
}

/** Adds advice, based on the other members, to the leader's reason for refusing a removal. */
function removalError(node: string, seen: readonly MemberStatus[], error: LogError): LogError {
  const others = seen.filter((member) => member.node !== node);
  const instead =
    others.length === 0
      ? "To continue without it, first add another node (`quorumlog log add`) and wait until that is a voter. To shut the group down, stop the node."
      : others.every(({ directory }) => directory === "")
        ? "Wait until another member is a voter: `quorumlog log members` shows what each one is waiting for."
        : "Start the nodes that do not respond, or remove them first.";
  return new LogError(error.code, `${error.message}\n${instead}`, { retry: error.retry, cause: error });
}

/** A member as JSON. `lag` is null if it is unknown. */
function row({ node, address, directory, answers, lag, reason }: MemberStatus): object {
  return { id: node, address, vote: directory !== "", directory, answers, lag: lag < 0 ? null : lag, reason };
}

const head = ["node", "address", "vote", "lag", ""];

function membersTable(seen: readonly MemberStatus[]): string {
  const rows = seen.map(({ node, address, directory, lag, reason }) => [
    node,
    address,
    directory === "" ? "no" : "yes",
    lag < 0 ? "" : String(lag),
    escapeControls(reason),
  ]);
  return table(head, rows);
}
