import { LogError } from "../../core/base/errors.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { callGrpc } from "../report/exchange.ts";
import { parseReport, type RaftReport, reportPath } from "../report/report.ts";
import type { TlsContext } from "../tls/tls-context.ts";

const reportTimeoutMs = 2_000;

type Member = Pick<RaftReport, "node" | "group" | "cluster" | "role" | "voters"> & {
  readonly members: readonly { readonly node: string }[];
};

const isSoleVoter = ({ node, voters }: Member): boolean => voters.length === 1 && voters[0] === node;
const lists = ({ members }: Member, node: string): boolean => members.some((one) => one.node === node);

/** Whether two nodes list each other as members, and the other one commits entries in another cluster. */
export function isRival(own: Member, other: Member): boolean {
  return (
    other.group === own.group &&
    other.cluster !== own.cluster &&
    lists(own, other.node) &&
    lists(other, own.node) &&
    (other.role === "leader" || isSoleVoter(other))
  );
}

/**
 * A restored node is the only voter, so it needs no peer's consent to serve. It asks whether one of them serves
 * already. Call this once the peer port is open: of two nodes that start together, at least one then finds the other.
 * A peer that does not respond is no obstacle, because the others are usually down after a restore.
 * @param peers from the configuration. The log of a copy that is restored elsewhere has the addresses of the original.
 * @throws LogError wrong-directory.
 */
export async function refuseRivalGroup(
  own: Member,
  peers: readonly PeerAddress[],
  context: TlsContext | undefined,
): Promise<void> {
  if (!isSoleVoter(own)) return;
  const others = peers.filter(({ node }) => node !== own.node && lists(own, node));
  await Promise.all(
    others.map(async ({ node, address }) => {
      const response = await callGrpc({ address, context, timeoutMs: reportTimeoutMs }, reportPath);
      if (!(response instanceof Uint8Array)) return;
      const other = parseReport(new TextDecoder().decode(response))?.raft;
      if (other?.node !== node || !isRival(own, other)) return;
      throw new LogError(
        "wrong-directory",
        `${node} at ${address} already leads group ${own.group} in another cluster, so this restored node would split the group. ` +
          `Start ${own.node} with an empty directory. To keep this directory instead, stop all other nodes and empty theirs`,
      );
    }),
  );
}
