import { LogError } from "../../core/base/errors.ts";
import { escapeControls } from "../../prod/base/escape-controls.ts";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { suggestion } from "../../prod/base/suggest.ts";
import type { LogClient, MemberStatus } from "../../prod/index.ts";
import type { LogRequest } from "./log-options.ts";
import { table, write } from "./log-output.ts";

type MembersRequest = Extract<LogRequest, { command: "members" | "add" | "remove" }>;

/** `log members`, `log add` and `log remove`. Each prints the resulting members. @returns the exit code. */
export async function members(
  client: LogClient,
  request: MembersRequest,
  signal: AbortSignal,
): Promise<number> {
  const seen = await execute(client, request, { signal });
  const { group, json } = request;
  await write(json ? `${JSON.stringify({ group, members: seen.map(row) })}\n` : `${membersTable(seen)}\n`);
  return exitCodes.ok;
}

async function execute(
  client: LogClient,
  request: MembersRequest,
  options: { readonly signal: AbortSignal },
): Promise<readonly MemberStatus[]> {
  if (request.command === "add") return await client.addMember(request.node, request.address, options);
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
