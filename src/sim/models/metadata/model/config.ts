import type { Roster } from "../../../../core/commitlog/roster.ts";

export const configPath = "/zookeeper/config";

/** The model of `/zookeeper/config` on one server process. It follows the members, not the tree. */
export class ModelConfig {
  text = "";
  /** A client that has seen no later zxid may have missed a change. */
  changedAt = -1;
  members: Roster["members"] = [];

  /** @returns whether the content has changed. */
  follow({ index, members }: Roster, zxid: number, isStandalone: boolean): boolean {
    this.members = members;
    const lines = members.map(({ node, address, isVoter }) => {
      return `server.${node.replace(/^\D+/, "")}=${address}:0:${isVoter ? "participant" : "observer"}\n`;
    });
    const text = isStandalone ? "" : `${lines.join("")}version=${(index + 1).toString(16)}`;
    if (text === this.text) return false;
    this.text = text;
    if (index >= 0) this.changedAt = zxid;
    return true;
  }
}
